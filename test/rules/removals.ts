import { APPENDS } from "./appends.ts";
import { BEHIND } from "./behind.ts";
import { SPACE } from "./space.ts";
import { BIRTH } from "./birth.ts";
import { DAMAGE } from "./damage.ts";
import { ENGINE } from "./engine.ts";
import { FAULTY_MACHINES } from "./faults.ts";
import { GUARANTEES } from "./guarantees.ts";
import { IDEMPOTENCY } from "./idempotency.ts";
import { IDLE_GROUPS } from "./idle-groups.ts";
import { LEASES } from "./leases.ts";
import type { Removal } from "./removal.ts";
import { REJOIN } from "./rejoin.ts";
import { ROWS } from "./rows.ts";
import { REVIEWS_OF_COMMANDS } from "./reviews.ts";
import { RUNS } from "./runs.ts";
import { SESSIONS } from "./sessions.ts";
import { STANDBY } from "./standby.ts";
import { FREED } from "./freed.ts";
import { THRIFT } from "./thrift.ts";

/** All removals, sorted by rule. */
export const REMOVALS: readonly Removal[] = [
  ...ENGINE,
  ...SESSIONS,
  ...IDEMPOTENCY,
  ...RUNS,
  ...IDLE_GROUPS,
  ...FAULTY_MACHINES,
  ...ROWS,
  ...STANDBY,
  ...BIRTH,
  ...SPACE,
  ...REJOIN,
  ...DAMAGE,
  ...BEHIND,
  ...THRIFT,
  ...FREED,
  ...APPENDS,
  ...REVIEWS_OF_COMMANDS,
  ...LEASES,
  ...GUARANTEES,
].sort((one, other) => (one.rule ?? 0) - (other.rule ?? 0));
