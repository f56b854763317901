import type { Report } from "../../world/facts/catalogue.ts";
import type { Coverage } from "../../world/facts/coverage.ts";
import type { Ghost } from "../ghost/ghost.ts";
import { AcceptorChecker } from "./acceptor.ts";
import { AgreementChecker } from "./agreement.ts";
import { ApplyChecker } from "./apply.ts";
import type { Checker } from "./checker.ts";
import { LeaseChecker } from "./lease.ts";
import { LogTimeChecker } from "./log-time.ts";
import { MembershipChecker } from "./membership.ts";
import { OrderChecker } from "./order.ts";
import { ProposerChecker } from "./proposer.ts";
import { ReadChecker } from "./read.ts";
import { SnapshotChecker } from "./snapshot.ts";
import { StorageChecker } from "./storage.ts";
import { ThriftChecker } from "./thrift.ts";

/**
 * Returns the checkers of the replicated log, in the order in which they must be called. They work
 * with any state machine, so tests of the consensus engine use them too.
 */
export function consensusCheckers(ghost: Ghost, report: Report, coverage: Coverage): readonly Checker[] {
  const leases = new LeaseChecker(ghost, report, coverage);
  return [
    // The snapshot checker runs first. If a node trimmed its log too far, this checker reports the
    // cause before others report the missing records.
    new SnapshotChecker(ghost, report, coverage),
    new StorageChecker(ghost, report, coverage),
    new AcceptorChecker(ghost, report, coverage),
    new MembershipChecker(ghost, report, coverage),
    new ProposerChecker(ghost, report, coverage),
    new ThriftChecker(ghost, report, coverage),
    new AgreementChecker(ghost, report, coverage),
    new OrderChecker(ghost, report, coverage),
    new LogTimeChecker(ghost, report, coverage),
    new ApplyChecker(ghost, report, coverage),
    leases,
    new ReadChecker(leases, ghost, report, coverage),
  ];
}
