/** The furthest position that any replica of a store has reported. Unlike a report, it outlasts its replica. */
import { parsePlace } from "../../logs/entries.ts";
import { KEY } from "./key-names.ts";
import { hasObeyed, readManifest } from "./manifest.ts";
import type { StoreKeys } from "./store-keys.ts";

/** Returns the index of that position; 0 if none counts. */
export async function readProgress(keys: StoreKeys): Promise<number> {
  const position = await keys.readText(KEY.reached);
  return position !== null && (await counts(keys, position)) ? parsePlace(position).index : 0;
}

export async function recordProgress(keys: StoreKeys, position: string): Promise<void> {
  for (;;) {
    const known = await keys.readText(KEY.reached);
    if (known === position) return;
    if (known !== null && parsePlace(known).index >= parsePlace(position).index && (await counts(keys, known))) return;
    if (!(await counts(keys, position)) || (await keys.swap(KEY.reached, known, position))) return;
  }
}

/** A failover may have lost the entry, or an operator may have given up the store by a skip or a seed. */
async function counts(keys: StoreKeys, position: string): Promise<boolean> {
  const [entry, manifest] = await Promise.all([
    keys.persist((options) => keys.log.find(parsePlace(position), options)),
    readManifest(keys),
  ]);
  return entry !== null && hasObeyed(manifest, position);
}
