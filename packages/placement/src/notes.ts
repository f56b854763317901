import type { Note } from "./view.ts";

const GROUPS_SHOWN_MAX = 5;

/** Collects notes. Notes with the same text become one note about all their groups. */
export class Notes {
  readonly #notes = new Map<string, Note & { readonly groups: number[] }>();

  /**
   * @param group - default: the note is about the whole cluster.
   * @param node - see `Note.node`. The text must name it.
   */
  add(text: string, group?: number, node?: number): void {
    const note = this.#notes.getOrInsert(text, { text, groups: [], ...(node !== undefined && { node }) });
    if (group !== undefined) note.groups.push(group);
  }

  list(): readonly Note[] {
    return [...this.#notes.values()].map((note) => ({
      ...note,
      groups: note.groups.toSorted((one, other) => one - other),
    }));
  }
}

/** Returns a note as a sentence for people, which names at most five groups. */
export function showNote({ text, groups }: Note): string {
  if (groups.length === 0) return text;
  return `${nameGroups(groups)}: ${text}`;
}

/** Returns "Group 2", or "Groups 2, 3" and so on. Names at most five groups. */
export function nameGroups(groups: readonly number[]): string {
  const rest = groups.length - GROUPS_SHOWN_MAX;
  const shown = groups.slice(0, GROUPS_SHOWN_MAX).join(", ");
  return `${groups.length === 1 ? "Group" : "Groups"} ${shown}${rest > 0 ? ` and ${rest} more` : ""}`;
}
