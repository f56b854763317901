import { unwatchFile, watchFile } from "node:fs";

/** A removed token must be refused within a second, and the workers of actors need the other half. */
const POLL_MS = 500;

/**
 * Calls `changed` within `POLL_MS` after one of the files has changed. Also calls it once, that
 * long after the start, even without a change: a file may have changed between the caller's last
 * read and the start of the watch.
 *
 * The function polls the files. Notifications of the operating system would miss files that are
 * replaced through symbolic links, as in Kubernetes. Returns the function that ends the watch.
 */
export function watchFiles(paths: readonly string[], changed: () => void): () => void {
  // Each call needs a listener of its own. Otherwise, `unwatchFile` would also end the watches of
  // other nodes in this process.
  const listener = (): void => changed();
  for (const path of paths) watchFile(path, { interval: POLL_MS, persistent: false }, listener);
  const first = setTimeout(changed, POLL_MS).unref();
  return () => {
    clearTimeout(first);
    for (const path of paths) unwatchFile(path, listener);
  };
}
