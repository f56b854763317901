import type { Mutant } from "../mutant.ts";
import { bug } from "./220-deploys.ts";

const STORE = "kv/src/etcd/etcd-store.ts";

export const etcdBugs: readonly Mutant[] = [
  bug("240", "etcd", ["Q10"], "An etcd watch reports progress while its events wait for a slow client.", [
    "etcd/src/calls/watch.ts",
    "if (!this.#call.hasRoom) return false;",
    "if (!this.#call.hasRoom) break;",
  ]),
  bug("241", "etcd", ["Q10"], "An etcd watch sends a revision in parts.", [
    "etcd/src/calls/change-feed.ts",
    'if (event.kind === "changes" && !event.last) continue;',
    "",
  ]),
  bug("242", "etcd", ["Q9"], "The later pages of an etcd range are read at a newer revision.", [
    "etcd/src/calls/kv.ts",
    "operation.revision || first.revision",
    "operation.revision",
  ]),
  bug("243", "etcd", ["Q11"], "A keep-alive does not prolong its lease.", [
    STORE,
    'if (kind === "renew") this.#state.renew(lease, at.logTimeMs);',
    "",
  ]),
  bug("244", "etcd", ["Q12"], "A restored cluster continues the revisions that etcd's clients know.", [
    STORE,
    "this.#state.opening?.clusterId !== clusterId",
    "(this.#state.opening?.clusterId ?? null) === null",
  ]),
];
