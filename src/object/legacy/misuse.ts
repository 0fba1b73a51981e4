/** A method broke the rules for methods of a replicated object. Unlike other errors, this is a bug in the class. */
export class Misuse extends TypeError {
  override readonly name = "TypeError";
}
