/** Finds what a violation names, so that a report can show the events and the parts of values that mention it. */

export const UUID: RegExp = /([\da-f]{8})(?:-[\da-f]{4}){3}-[\da-f]{12}/gu;

const QUOTED = /"+([^"\n]+)"+|(?<!\w)['`]([^'`\n]+)['`](?!\w)/gu;
/** Such as `order7`, `cmd-17` or `users/ann`. */
const WORD = /[\p{L}\p{N}_]+(?:[-:/.#@][\p{L}\p{N}_]+)*/gu;
const LETTER_OR_DIGIT = /[\p{L}\p{N}]/u;
const WORDS_MAX = 40;

export interface Clues {
  /** Quoted texts, and words with digits. Each is rare enough to select events. */
  readonly ids: readonly string[];
  /** The other words and small numbers. They count only if they are a whole field name or value. */
  readonly words: readonly string[];
}

export const NO_CLUES: Clues = { ids: [], words: [] };

/** @param names - those of the processes, which nearly all events mention. */
export function findClues(witness: string, names: readonly string[]): Clues {
  // A report shows eight characters of a UUID.
  const text = witness.replaceAll(/^\s+at .*$/gmu, "").replaceAll(UUID, "$1");
  const quoted = Array.from(text.matchAll(QUOTED), ([, double, single]) => (double ?? single)!);
  const words = text.replaceAll(QUOTED, " ").match(WORD) ?? [];
  const isId = (word: string): boolean => /\d/u.test(word) && !/^\d\d?$/u.test(word);
  const distinct = (all: readonly string[]): string[] =>
    [...new Set(all)].filter((each) => !names.includes(each)).slice(0, WORDS_MAX);
  // In `x=a1:b2`, the parts may be ids of their own.
  const parts = words.flatMap((word) => word.split(/[-:/.#@]/u)).filter((part) => /\p{L}/u.test(part));
  return {
    ids: distinct([...quoted, ...[...words, ...parts].filter(isId)]),
    words: distinct([...words, ...parts].filter((word) => !isId(word))),
  };
}

/** Returns where `text` mentions `id`, or −1. `order70` does not mention `order7`. */
export function findMention(text: string, id: string): number {
  const isWithinWord = (index: number): boolean =>
    LETTER_OR_DIGIT.test(text[index - 1] ?? "") && LETTER_OR_DIGIT.test(text[index] ?? "");
  for (let index = text.indexOf(id); index >= 0; index = text.indexOf(id, index + 1)) {
    if (!isWithinWord(index) && !isWithinWord(index + id.length)) return index;
  }
  return -1;
}
