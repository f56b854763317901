import { cbor, decodeCbor, encodeCbor } from "@quorate/base";
import { type MachineDefinition, recordImage, recordRestore, type StateMachine } from "@quorate/machine";

export const JOURNAL = "journal";

interface JournalShape {
  command: { readonly word: string };
  result: number;
  query: null;
  answer: { readonly words: readonly string[] };
  watch: null;
  event: null;
}

/** Each hook may throw. */
export interface JournalHooks {
  /** Called after the word was added, so an error leaves half a step in the state. */
  readonly onApply?: (word: string) => void;
  readonly onImage?: () => void;
  readonly onRestore?: () => void;
}

/** A list of words. Unlike a reducer, this machine changes its state in place. */
export function journal({ onApply, onImage, onRestore }: JournalHooks = {}): MachineDefinition<JournalShape> {
  const unchecked = cbor((value) => value as never);
  const create = (words: string[]): StateMachine<JournalShape> => ({
    apply({ word }) {
      words.push(word);
      onApply?.(word);
      return words.length;
    },
    query: () => ({ words }),
    image() {
      onImage?.();
      return recordImage([encodeCbor(words)].values());
    },
  });
  return {
    name: JOURNAL,
    version: 1,
    codecs: {
      command: unchecked,
      result: unchecked,
      query: unchecked,
      answer: unchecked,
      watch: unchecked,
      event: unchecked,
    },
    create: () => create([]),
    restore() {
      let words: string[] = [];
      return recordRestore(
        (bytes) => (words = decodeCbor(bytes) as string[]),
        () => {
          onRestore?.();
          return create(words);
        },
      );
    },
  };
}
