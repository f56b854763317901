import { randomUUID } from "node:crypto";
import { shellWord } from "@quorate/io";

/** etcd's snapshot is a database of bbolt, whose first page has this number after its header. */
const BOLT_MAGIC = 0xed0cdaed;
export const BOLT_HEAD_BYTES = 20;

export function isEtcdSnapshot(head: Uint8Array): boolean {
  return head.length === BOLT_HEAD_BYTES && Buffer.from(head).readUInt32LE(16) === BOLT_MAGIC;
}

/** Returns the commands that bring the keys of etcd's snapshot file into a running cluster. */
export function explainEtcdSnapshot(file: string): string {
  // An import knows its source by the cluster id, which all restores with the same token share.
  const flags = `--data-dir old-etcd --initial-cluster-token ${randomUUID().slice(0, 8)}`;
  return (
    `To bring its keys in, run etcd on it: etcdutl snapshot restore ${shellWord(file)} ${flags} (in etcd 3.4: etcdctl), ` +
    `and then: etcd --data-dir old-etcd. While that runs: quorate etcd import http://127.0.0.1:2379`
  );
}
