/** A method does what a method of a replicated object must not do. It is a mistake in the class, unlike other errors. */
export class Misuse extends TypeError {
  override readonly name = "TypeError";
}
