import type { Removal } from "./removal.ts";

const TEST = "test/log/host/idle-groups.slow.test.ts";

/** Removals of rule 27, which lets idle groups send nothing. */
export const IDLE_GROUPS: readonly Removal[] = [
  {
    rule: 27,
    without: "a node does not ask a leader that uses members which the node does not know",
    patches: [
      {
        file: "packages/paxos/src/membership/leaving.ts",
        anchor: "core.nowMs >= this.askNewerLeaderMs",
        replacement: "core.nowMs >= Math.max(Infinity, this.askNewerLeaderMs)",
      },
    ],
    test: TEST,
  },
  {
    rule: 27,
    without: "a node relies on a leader although it has promised a higher ballot",
    patches: [
      {
        file: "packages/paxos/src/acceptor/followed-notice.ts",
        anchor: "this.ballot >= this.core.acceptor.promised;",
        replacement: "this.ballot >= Math.min(0, this.core.acceptor.promised);",
      },
    ],
    test: TEST,
  },
  {
    rule: 27,
    without: "a member counts as caught up because its node is alive",
    patches: [
      {
        file: "packages/paxos/src/membership/member-change.ts",
        anchor: "if (target === null || peers.hasPresumedAnswer(nowMs - currentElectionTimeoutMs)) return null;",
        replacement: "if (target === null || peers.hasPresumedAnswer(nowMs + currentElectionTimeoutMs)) return null;",
      },
    ],
    test: TEST,
  },
];
