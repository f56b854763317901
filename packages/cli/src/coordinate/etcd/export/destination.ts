import type { EtcdClient } from "@quorate/etcd/node";
import { textToKey } from "@quorate/etcd";

/** What an etcd takes in one transaction with its default `--max-txn-ops`, and well within `--max-request-bytes`. */
const BATCH = { writesMax: 128, bytesMax: 1 << 20 };

/** By the names of the keys. Null deletes one. */
export type Writes = ReadonlyMap<string, Uint8Array | null>;

interface Write {
  readonly key: Uint8Array;
  readonly value: Uint8Array | null;
}

/** Writes any number of keys to an etcd, in as many requests as its limits need. */
export async function writeToEtcd(client: EtcdClient, writes: Writes): Promise<void> {
  let batch: Write[] = [];
  let bytes = 0;
  for (const [name, value] of writes) {
    const key = textToKey(name);
    const size = key.length + (value?.length ?? 0);
    if (batch.length === BATCH.writesMax || (batch.length > 0 && bytes + size > BATCH.bytesMax)) {
      await send(client, batch);
      [batch, bytes] = [[], 0];
    }
    batch.push({ key, value });
    bytes += size;
  }
  if (batch.length > 0) await send(client, batch);
}

async function send(client: EtcdClient, batch: readonly Write[]): Promise<void> {
  const success = batch.map(({ key, value }) =>
    value === null ? { request_delete_range: { key } } : { request_put: { key, value } },
  );
  // A transaction has some bytes more than its put, and the largest values leave no room for them.
  const onlyPut = success.length === 1 ? success[0]!.request_put : undefined;
  await (onlyPut === undefined ? client.call("Txn", { success }) : client.call("Put", onlyPut));
}
