/** Stores, mocks and wrappers that were written against this release. Add to them, but change nothing that is here. */
import { connect, type Quorate, type ReplicatedStore, type StoreComparison, type StoreReplica } from "quorate";
import type { AcquireOptions } from "quorate/lock";

declare const q: Quorate;
declare const replica: StoreReplica;

let saved = "";
const store: ReplicatedStore<number> = {
  open: () => saved,
  apply(entries) {
    this.setPosition?.(entries.at(-1)!.position);
  },
  save: () => saved,
  load: (stream) => stream[Symbol.asyncIterator]().next(),
  beginDigest: () => async () => "",
  digestVersion: 2,
  hasUnreplicatedData: () => saved === "",
  setPosition: (position) => (saved = position),
};
await q.seed("ledger", store);
export const replicate: Quorate["replicate"] = (name, given, options) => {
  given.setPosition?.("");
  return q.replicate(name, given, options);
};

export const comparers: Pick<StoreReplica, "compare">[] = [
  { compare: (options) => replica.compare(options) },
  { compare: async (...all) => replica.compare(...all) },
  { compare: replica.compare.bind(replica) },
];
export const comparison: StoreComparison = await replica.compare();
export const describe = (found: Awaited<ReturnType<StoreReplica["compare"]>>) => found.differing.map((owner) => owner);
// @ts-expect-error The result keeps its type.
export const wrong: Promise<number> = replica.compare();

export const connectors: (typeof connect)[] = [(options) => connect(options), (...all) => connect(...all)];
export const target: Parameters<typeof connect>[0] = { endpoints: ["127.0.0.1:7401"], token: async () => "secret" };

export interface FileLockOptions extends AcquireOptions {
  readonly mode: number;
}
