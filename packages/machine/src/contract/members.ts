import { nearestName } from "@quorate/base";

/** A name that is much longer than a known one is a word of its own, such as `applyFee`. */
const TYPO_LETTERS_MAX = 2;

/**
 * Describes the first member that looks like a misspelling of an absent one, which would never be used. It is for objects
 * that implement an interface, and so may have further members. Returns an empty text if there is none.
 */
export function findMisspeltMember(object: object, known: readonly string[]): string {
  const absent = known.filter((name) => Reflect.get(object, name) === undefined);
  for (const name of Object.keys(object)) {
    const meant = known.includes(name) ? undefined : nearestName(name, absent);
    if (meant !== undefined && Math.abs(meant.length - name.length) <= TYPO_LETTERS_MAX)
      return `has "${name}" in place of "${meant}". If that member is your own, give it another name`;
  }
  return "";
}
