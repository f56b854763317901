/**
 * Adds a full stop to `words`, unless they already end with one. Some messages that replicas send
 * end with a full stop, and others do not.
 */
export function withFullStop(words: string): string {
  return words.endsWith(".") ? words : `${words}.`;
}
