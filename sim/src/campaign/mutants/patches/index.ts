import type { Mutant } from "../mutant.ts";
import { promiseBeforeSync } from "./01-promise-before-sync.ts";
import { acceptedBeforeSync } from "./02-accepted-before-sync.ts";
import { promiseForgotten } from "./03-promise-forgotten.ts";
import { ballotUsedTwice } from "./04-ballot-used-twice.ts";
import { acceptComparesWithVote } from "./05-accept-compares-with-vote.ts";
import { acceptRaisesNothing } from "./06-accept-raises-nothing.ts";
import { valueOfAnotherPromise } from "./07-value-of-another-promise.ts";
import { longestLog } from "./08-longest-log.ts";
import { promiseCutShort } from "./09-promise-cut-short.ts";
import { noopsOverPromises } from "./10-noops-over-promises.ts";
import { ballotAdopted } from "./11-ballot-adopted.ts";
import { messagesCounted } from "./12-messages-counted.ts";
import { acceptedOfAnotherBallot } from "./13-accepted-of-another-ballot.ts";
import { quorumTooSmall } from "./14-quorum-too-small.ts";
import { votesOfAnyBallot } from "./15-votes-of-any-ballot.ts";
import { localEntryTakenAsChosen } from "./16-local-entry-taken-as-chosen.ts";
import { leaderAlone } from "./17-leader-alone.ts";
import { chosenMoves } from "./18-chosen-moves.ts";
import { holeLeftOpen } from "./19-hole-left-open.ts";
import { noElectionBackoff } from "./20-no-patience.ts";
import { restOfLogCut } from "./21-rest-of-log-cut.ts";
import { tornTakenForWhole } from "./22-torn-taken-for-whole.ts";
import { renamedUnsynced } from "./23-renamed-unsynced.ts";
import { syncErrorSwallowed } from "./24-sync-error-swallowed.ts";
import { tailTakenForDurable } from "./25-tail-taken-for-durable.ts";
import { trimmedTooSoon } from "./26-trimmed-too-soon.ts";
import { snapshotOffByOne } from "./27-snapshot-off-by-one.ts";
import { oldSnapshotInstalled } from "./28-old-snapshot-installed.ts";
import { installForgets } from "./29-install-forgets.ts";
import { restoreMerges } from "./30-restore-merges.ts";
import { sessionsNotInSnapshot } from "./31-sessions-not-in-snapshot.ts";
import { leaderRemembers } from "./32-leader-remembers.ts";
import { replyComputedAnew } from "./33-reply-computed-anew.ts";
import { notOfTheLog } from "./34-not-of-the-log.ts";
import { setInForceTooSoon } from "./35-set-in-force-too-soon.ts";
import { changeTooSoon } from "./36-change-too-soon.ts";
import { votesOfStrangers } from "./37-votes-of-strangers.ts";
import { wipedDiskVotes } from "./38-wiped-disk-votes.ts";
import { staleReads } from "./39-stale-reads.ts";
import { leaseTooLong } from "./40-lease-too-long.ts";
import { releaseOfAnother } from "./41-release-of-another.ts";
import { tokensCountedByReplica } from "./42-tokens-counted-by-replica.ts";
import { grantToTheDead } from "./43-grant-to-the-dead.ts";
import { sessionRevived } from "./44-session-revived.ts";
import { versionsForgotten } from "./45-versions-forgotten.ts";
import { openOnAnotherState } from "./46-open-on-another-state.ts";
import { operatorsMistakes } from "./47-operators-mistakes.ts";
import { leaderWithoutSpace } from "./48-leader-without-space.ts";
import { logTimeLost } from "./49-log-time-lost.ts";
import { passedOnWrongly } from "./50-passed-on-wrongly.ts";
import { leftWhileNeeded } from "./51-left-while-needed.ts";
import { outdatedRequest } from "./52-outdated-request.ts";
import { votersWithoutLog } from "./53-voters-without-log.ts";
import { groupBegunAgain } from "./54-group-begun-again.ts";
import { promiseLostOnLeaving } from "./55-promise-lost-on-leaving.ts";
import { returnedToThePast } from "./56-returned-to-the-past.ts";
import { silenceUnnoticed } from "./57-silence-unnoticed.ts";
import { logWithoutBudget } from "./58-log-without-budget.ts";
import { mainGroupNeeded } from "./59-group-1-needed.ts";
import { keysOfOthers } from "./60-keys-of-others.ts";
import { restlessController } from "./61-restless-controller.ts";
import { replicasNotReplaced } from "./62-replicas-not-replaced.ts";
import { replicasShareZone } from "./63-replicas-share-zone.ts";
import { expiredKeysLiveOn } from "./64-expired-keys-live-on.ts";
import { groupsCreatedWrongly } from "./65-groups-created-wrongly.ts";
import { catalogWrong } from "./66-catalog-wrong.ts";
import { reducersChanged } from "./67-reducers-changed.ts";
import { backupLacksWrites } from "./68-backup-lacks-writes.ts";
import { tokenNotWithdrawn } from "./69-token-not-withdrawn.ts";
import { stepSkippedEarly } from "./70-step-skipped-early.ts";
import { statesNotCompared } from "./71-states-not-compared.ts";
import { readForgotten } from "./72-read-forgotten.ts";
import { largeClusterBugs } from "./73-large-cluster.ts";
import { rosterWrong } from "./74-roster-wrong.ts";
import { blockDestroyed } from "./75-block-destroyed.ts";
import { registerBugs } from "./100-registers.ts";
import { actorBugs } from "./110-actors.ts";
import { rangeBugs } from "./160-ranges.ts";
import { lossBugs } from "./190-losses.ts";
import { effectBugs } from "./200-effects.ts";
import { deployBugs } from "./220-deploys.ts";
import { etcdBugs } from "./240-etcd.ts";
import { rowBugs } from "./250-rows.ts";
import { denseBugs } from "./260-dense.ts";
import { tableBugs } from "./270-tables.ts";
import { linkBugs } from "./330-links.ts";
import { logBugs } from "./340-logs.ts";
import { sessionReadBugs } from "./400-session-reads.ts";
import { embeddedBugs } from "./410-embedded.ts";
import { patientLockRequestBugs } from "./470-patient-lock-requests.ts";
import { groupedCallBugs } from "./490-grouped-calls.ts";
import { leaseBugs } from "./500-leases.ts";
import { requestCopyBugs } from "./510-request-copies.ts";
import { stopBugs } from "./600-stops.ts";
import { runBugs } from "./610-runs.ts";
import { overloadBugs } from "./290-overload.ts";
import { healthBugs } from "./320-health.ts";
import { siteBugs } from "./140-sites.ts";
import { standbyBugs } from "./150-standby.ts";

/** Every mutant, by row. */
export const MUTANTS: readonly Mutant[] = [
  ...promiseBeforeSync,
  ...acceptedBeforeSync,
  ...promiseForgotten,
  ...ballotUsedTwice,
  ...acceptComparesWithVote,
  ...acceptRaisesNothing,
  ...valueOfAnotherPromise,
  ...longestLog,
  ...promiseCutShort,
  ...noopsOverPromises,
  ...ballotAdopted,
  ...messagesCounted,
  ...acceptedOfAnotherBallot,
  ...quorumTooSmall,
  ...votesOfAnyBallot,
  ...localEntryTakenAsChosen,
  ...leaderAlone,
  ...chosenMoves,
  ...holeLeftOpen,
  ...noElectionBackoff,
  ...restOfLogCut,
  ...tornTakenForWhole,
  ...renamedUnsynced,
  ...syncErrorSwallowed,
  ...tailTakenForDurable,
  ...trimmedTooSoon,
  ...snapshotOffByOne,
  ...oldSnapshotInstalled,
  ...installForgets,
  ...restoreMerges,
  ...sessionsNotInSnapshot,
  ...leaderRemembers,
  ...replyComputedAnew,
  ...notOfTheLog,
  ...setInForceTooSoon,
  ...changeTooSoon,
  ...votesOfStrangers,
  ...wipedDiskVotes,
  ...staleReads,
  ...leaseTooLong,
  ...releaseOfAnother,
  ...tokensCountedByReplica,
  ...grantToTheDead,
  ...sessionRevived,
  ...versionsForgotten,
  ...openOnAnotherState,
  ...operatorsMistakes,
  ...leaderWithoutSpace,
  ...logTimeLost,
  ...passedOnWrongly,
  ...leftWhileNeeded,
  ...outdatedRequest,
  ...votersWithoutLog,
  ...groupBegunAgain,
  ...promiseLostOnLeaving,
  ...returnedToThePast,
  ...silenceUnnoticed,
  ...logWithoutBudget,
  ...mainGroupNeeded,
  ...keysOfOthers,
  ...restlessController,
  ...replicasNotReplaced,
  ...replicasShareZone,
  ...expiredKeysLiveOn,
  ...groupsCreatedWrongly,
  ...catalogWrong,
  ...reducersChanged,
  ...backupLacksWrites,
  ...tokenNotWithdrawn,
  ...stepSkippedEarly,
  ...statesNotCompared,
  ...readForgotten,
  ...largeClusterBugs,
  ...rosterWrong,
  ...blockDestroyed,
  ...siteBugs,
  ...standbyBugs,
  ...registerBugs,
  ...actorBugs,
  ...rangeBugs,
  ...lossBugs,
  ...effectBugs,
  ...deployBugs,
  ...etcdBugs,
  ...rowBugs,
  ...denseBugs,
  ...tableBugs,
  ...overloadBugs,
  ...linkBugs,
  ...healthBugs,
  ...logBugs,
  ...sessionReadBugs,
  ...embeddedBugs,
  ...patientLockRequestBugs,
  ...groupedCallBugs,
  ...leaseBugs,
  ...requestCopyBugs,
  ...stopBugs,
  ...runBugs,
];
