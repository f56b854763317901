import { existsSync, readdirSync } from "node:fs";

const POLL_MS = 1_000;

/** Counts the `.snap` files that have appeared in a folder of Quorate or etcd. It polls, since both delete old ones. */
export function countSnapshots(folder: string): () => number {
  const names = new Set<string>();
  let timer: NodeJS.Timeout | undefined;
  const count = (): number => {
    timer ??= setInterval(count, POLL_MS).unref();
    const present = existsSync(folder) ? readdirSync(folder) : [];
    for (const name of present) if (name.endsWith(".snap")) names.add(name);
    return names.size;
  };
  return count;
}
