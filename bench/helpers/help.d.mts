export function answerHelp(text: string): void;
