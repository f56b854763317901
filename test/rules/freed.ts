import type { Removal } from "./removal.ts";
import { removal } from "./rows.ts";

const CLUSTER = "test/cluster/freed-entries.test.ts";

/** Removals of the guards under which a node frees entries. */
export const FREED: readonly Removal[] = [
  removal(80, "an entry is freed while the engine may send it", "test/log/replica/engine/entry-release.test.ts", [
    "log/src/replica/engine/entry-release.ts",
    "applied[0]!.slot < this.#engine.firstHeldSlot",
    "applied[0]!.slot <= this.#engine.firstHeldSlot",
  ]),
  removal(80, "an entry is freed while a reader has it", "test/log/wal/group-part.test.ts", [
    "log/src/wal/slot-index.ts",
    'indexed.user = "unknown";',
    "",
  ]),
  removal(80, "a promise shares the bytes of its votes", "test/paxos/acceptor.test.ts", [
    "paxos/src/acceptor/acceptor.ts",
    "new Uint8Array(vote.bytes)",
    "vote.bytes",
  ]),
  removal(80, "an entry is freed under a hand-written machine", CLUSTER, [
    "machine/src/compose/compose.ts",
    " && !this.#definitions.some(isHandWritten)",
    " && !this.#definitions.slice(0, 0).some(isHandWritten)",
  ]),
  removal(80, "an entry is freed that the transport has shared", CLUSTER, [
    "log/src/host/create-replica-context.ts",
    "transport.copiesBytes !== true",
    "transport.copiesBytes === undefined && observer === undefined",
  ]),
];
