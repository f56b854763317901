import type { Removal } from "./removal.ts";
import { removal } from "./rows.ts";

const ROSTER = "test/log/host/roster.test.ts";

/** Removals of rules 59 to 61, which deal with new groups. */
export const BIRTH: readonly Removal[] = [
  removal(59, "a listed group without records counts as new", ROSTER, [
    "log/src/wal/recovered-groups.ts",
    "if (hasLostRecords) for (",
    "if (openSlots < 0) for (",
  ]),
  removal(59, "a group is listed before it has a record", ROSTER, [
    "log/src/host/roster.ts",
    "hasLostRecords && !wal.isDiskFull",
    "hasLostRecords && wal.isDiskFull",
  ]),
  removal(60, "a group may begin without a quorum", "test/cluster/ranges/range-view.test.ts", [
    "cluster/src/groups/disk-survey.ts",
    "2 * fit.length > count",
    "fit.length > 0",
  ]),
  removal(61, "a silent disk counts as retired", "test/cluster/ranges/stillborn-groups.test.ts", [
    "cluster/src/groups/disk-survey.ts",
    "return !isMember && ",
    "return (!isMember || this.main.members.voters.length > 0) && ",
  ]),
  removal(61, "a leader of the old log is followed", "test/log/host/groups.slow.test.ts", [
    "log/src/replica/group-replica.ts",
    "message.startSlot <= this.emptyAt",
    "message.startSlot < 0",
  ]),
];
