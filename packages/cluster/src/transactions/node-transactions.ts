import { type Clock, QuorateError, reasonOf } from "@quorate/base";
import type { StatusFields } from "@quorate/client";
import { type Done, type GroupReplica, random48Bits, type Replica } from "@quorate/log";
import {
  ATTEMPTS_SINCE,
  CALL_MARK,
  COMMIT_ADDRESS,
  type CommitRequest,
  commitRequests,
  PARTS_MAX,
  PATIENCE_MS_MIN,
  RANGES_ADDRESS,
  RANGES_MACHINE,
  rangesCommands,
} from "@quorate/keyed";
import type { Reply } from "@quorate/machine";
import { probeRead, type ServedReplica } from "@quorate/net";
import { FIRST_KEYED_GROUP, GROUPS_MAX, MAIN_GROUP } from "@quorate/ranges";
import type { NodeContext, NodePart } from "../runtime/node-context.ts";
import { type AnswerTopic, decodeContent } from "../runtime/node-requests.ts";
import type { StandbyCheck } from "../standby/standby-check.ts";
import { hasStandby, waitForStandby } from "../standby/wait-for-standby.ts";
import { applyAlone, createApplyTest } from "./apply-alone.ts";
import { AttemptCalls } from "./attempt-calls.ts";
import {
  FREEZE_TOPIC,
  freezeCodec,
  freezeReplica,
  refusingUnpaused,
  RENEW_TOPIC,
  renewalCodec,
} from "./backup-images.ts";
import { CleanUp, type CleanUpContext } from "./clean-up.ts";
import { type Commit, Driver, type Submit } from "./driver.ts";
import { type HoldingReplica, holdingResolves } from "./held-resolves.ts";
import { Lines } from "./lines.ts";
import { limitWeakClaim, Turns } from "./turns.ts";
import { Releases } from "./releases.ts";
import { passingRuns } from "../runtime/passing-runs.ts";

export interface NodeTransactionsContext extends NodeContext {
  readonly standbyCheck: StandbyCheck;
  /** Whether the catalog names a standby. Other groups may get their standby replicas before those of this node. */
  readonly isStandbySet: () => boolean;
  /** Returns the number of keyed groups that this node knows. */
  readonly countGroups: () => number;
}

/** What an attempt needs that another part drives. */
export interface AttemptContext {
  readonly clock: Clock;
  readonly calls: AttemptCalls;
  /** That of the coordinator. Without a replica of it on this node, its leader resolves a commit, a second later. */
  readonly cleanUp: CleanUp | undefined;
  readonly createId: () => string;
  /** Null in a cluster without a standby. */
  readonly standby: { readonly check: StandbyCheck; readonly releases: Releases } | null;
}

interface LedGroup {
  readonly cleanUp: CleanUp;
  readonly turns: Turns;
  readonly takesApply: () => boolean;
}

/** Runs the transactions that this node coordinates as a leader, and finishes those that others have left. */
export class NodeTransactions implements NodePart {
  /** The attempts of transactions that this node has driven: "committed", or by the cause of their abort. */
  readonly outcomes: Map<string, number> = new Map();
  /** The intents and outcomes that this node has finished for a driver. */
  recovered = 0;
  readonly calls: AttemptCalls;
  /** Must be the last part that may delay a command. */
  readonly heldResolves: NodePart = {
    serve: (replica, served) => {
      if (replica.group === MAIN_GROUP) return served;
      this.#holding.set(replica, holdingResolves(this.#context.clock, served));
      return this.#holding.get(replica)!;
    },
  };
  readonly #holding = new WeakMap<Replica, HoldingReplica>();
  readonly #context: NodeTransactionsContext;
  /** By keyed group, while its replica runs. */
  readonly #cleanUps = new Map<number, CleanUp>();
  readonly #cleanUpContext: CleanUpContext;
  readonly #releases: Releases;
  readonly #lines: Lines;
  readonly #idPrefix: string;
  #attemptCount = 0;

  constructor(context: NodeTransactionsContext) {
    const { clock } = context;
    this.#context = context;
    this.calls = new AttemptCalls(context);
    this.#idPrefix = random48Bits(context.seed, "attempts").toString(36);
    this.#lines = new Lines(clock);
    this.#releases = new Releases(clock, this.calls, context.standbyCheck);
    this.#cleanUpContext = {
      ...context,
      calls: this.calls,
      releases: this.#releases,
      onRecovered: () => {
        clock.reached?.("attempt-recovered");
        this.recovered++;
      },
    };
  }

  get topics(): Readonly<Record<string, AnswerTopic>> {
    const replicaOf = (group: number): Replica | undefined =>
      (group === MAIN_GROUP ? this.#context.mainReplica() : this.#cleanUps.get(group)?.replica) ?? undefined;
    return {
      [FREEZE_TOPIC]: (content, holder) => {
        const group = decodeContent(freezeCodec, content);
        return freezeReplica(replicaOf(group), group, holder);
      },
      [RENEW_TOPIC]: (content, holder) => {
        for (const [group, slot] of decodeContent(renewalCodec, content))
          replicaOf(group)?.renewSnapshot!(slot, holder);
        return new Uint8Array(0);
      },
    };
  }

  status(): StatusFields {
    const stuck = [...this.#cleanUps.values()].find(({ duty }) => duty.problem !== "");
    return stuck === undefined ? {} : { transactionProblem: stuck.duty.problem };
  }

  /** Must be called when a replica of `group` has something to clean up. */
  noteUnfinished(group: number): void {
    this.#cleanUps.get(group)?.duty.start();
  }

  /** Returns `served` for a keyed group, which also takes calls and reads for `COMMIT_ADDRESS`. */
  serve(replica: Replica, served: ServedReplica): ServedReplica {
    const { group } = replica;
    if (group === MAIN_GROUP) return served;
    const cleanUp = new CleanUp(this.#cleanUpContext, replica);
    this.#cleanUps.set(group, cleanUp);
    replica.followLeader(() => {
      if (this.#cleanUps.get(group) === cleanUp && replica.state().error !== null) this.#cleanUps.delete(group);
      // A snapshot reports its intents when it is read, which may be long before the replica shows them.
      cleanUp.duty.start();
    });
    cleanUp.duty.start();
    const turns = new Turns(this.#context, this.calls, replica);
    const led: LedGroup = { cleanUp, turns, takesApply: createApplyTest(replica as GroupReplica) };
    return {
      ...served,
      snapshot: refusingUnpaused(replica, (...part) => served.snapshot(...part)),
      submit: (request, releasedTo, machine, command, done) => {
        if (machine === RANGES_ADDRESS)
          return served.submit(request, releasedTo, machine, command, (error, reply) =>
            waitForStandby(this.#context.clock, replica, () => done(error, reply)),
          );
        if (machine !== COMMIT_ADDRESS) return served.submit(request, releasedTo, machine, command, done);
        this.#handle(
          led,
          command,
          (each, submitted) =>
            served.submit(request, releasedTo, RANGES_ADDRESS, rangesCommands.encode(each), submitted),
          done,
        );
      },
      submitRun: passingRuns(served, ({ machine }) => machine !== RANGES_ADDRESS && machine !== COMMIT_ADDRESS),
      read: (level, minRevision, machine, query, done) => {
        if (machine === COMMIT_ADDRESS) return turns.answer(query, this.#holding.get(replica)?.noteRead(done) ?? done);
        if (level === "linearizable" || level === "lease") return served.read(level, minRevision, machine, query, done);
        confirmWrongGroup(replica, (answered) => served.read(level, minRevision, machine, query, answered), done);
      },
      watch: (minRevision, machine, request, wake, done) =>
        confirmWrongGroup(replica, (opened) => served.watch(minRevision, machine, request, wake, opened), done),
    };
  }

  contextFor(coordinator: number): AttemptContext {
    const { clock, mainReplica, isStandbySet, standbyCheck: check } = this.#context;
    const cleanUp = this.#cleanUps.get(coordinator);
    const needsStandby = [mainReplica(), cleanUp?.replica].some(hasStandby) || isStandbySet();
    const standby = needsStandby ? { check, releases: this.#releases } : null;
    return { clock, calls: this.calls, cleanUp, createId: () => this.#createId(), standby };
  }

  /** Does not wait for the end of its sessions, which needs the client port. */
  async close(): Promise<void> {
    void this.calls.close();
  }

  #handle({ cleanUp, turns, takesApply }: LedGroup, bytes: Uint8Array, submit: Submit, done: Done<Reply>): void {
    const { group } = cleanUp.replica;
    let request: CommitRequest;
    try {
      request = decodeRequest(bytes, group);
    } catch (cause) {
      const error = new QuorateError("BAD_COMMAND", `this is not a transaction: ${reasonOf(cause)}`, {
        outcome: "not-applied",
      });
      return this.#context.clock.endOfTurn(() => done(error, undefined as never));
    }
    if (request.kind === "unclaim") {
      turns.cancel(request.id);
      return submit(request, done);
    }
    const limited = limitWeakClaim(request, this.#context.clock);
    if (limited.kind === "claim") return submit(limited, done);
    if (limited.groups.length === 1 && takesApply()) return applyAlone(limited, submit, this.#count, done);
    if (limited.line === undefined) return this.#drive(cleanUp, limited, submit, done);
    this.#lines.enter(`${group} ${limited.line}`, (leave) =>
      this.#drive(cleanUp, limited, submit, (error, reply) => {
        done(error, reply);
        leave();
      }),
    );
  }

  #drive(cleanUp: CleanUp, request: Commit, submit: Submit, done: Done<Reply>): void {
    const { group, revision, openBallot, versions, membership } = cleanUp.replica.state();
    const attempt = {
      id: this.#createId(),
      coordinator: group,
      beganAt: revision,
      // An early inquiry would also abort the attempts of other clients (rule 35).
      patienceMs: Math.max(PATIENCE_MS_MIN, request.patienceMs),
      ...(membership.members.standby !== undefined || this.#context.isStandbySet() ? { hasStandby: true } : {}),
    };
    // The others would hold their keys while the driver waits for a group that does not exist.
    const hasGroups = Math.max(group, request.groups.at(-1)!.group) < FIRST_KEYED_GROUP + this.#context.countGroups();
    const mayReserve = hasGroups && openBallot !== 0 && (versions.get(RANGES_MACHINE) ?? 0) >= ATTEMPTS_SINCE;
    const context = { bugs: this.#context.bugs, calls: this.calls, cleanUp, submit, count: this.#count };
    new Driver(context, attempt, request).run(mayReserve, done);
  }

  readonly #count = (outcome: string): void => {
    this.#context.clock.reached?.(`attempt-${outcome}`);
    this.outcomes.set(outcome, (this.outcomes.get(outcome) ?? 0) + 1);
  };

  #createId(): string {
    return `${this.#idPrefix}-${(++this.#attemptCount).toString(36)}`;
  }
}

function decodeRequest(bytes: Uint8Array, coordinator: number): CommitRequest {
  const request = commitRequests.decode(bytes);
  // Changing a claim needs no right, and these ids can be guessed.
  if ((request.kind === "unclaim" ? request.id : request.claimant?.id)?.startsWith(CALL_MARK) === true)
    throw new TypeError(`only the log may use a claim whose id begins with ${CALL_MARK}`);
  if (request.kind !== "commit") return request;
  const { groups } = request;
  if (groups[0]?.group !== coordinator) throw new TypeError(`its first group must be ${coordinator}`);
  if (
    groups.some(
      ({ group }, index) =>
        index > 0 &&
        (group === coordinator ||
          group <= (index > 1 ? groups[index - 1]!.group : MAIN_GROUP) ||
          group >= FIRST_KEYED_GROUP + GROUPS_MAX),
    )
  )
    throw new TypeError("it must name the other keyed groups in ascending order");
  if (
    groups.some(({ parts }) => parts.length === 0) ||
    groups.reduce((sum, { parts }) => sum + parts.length, 0) > PARTS_MAX
  )
    throw new TypeError(`it must have parts in each group, and at most ${PARTS_MAX}`);
  return request;
}

/** A lagging replica of a key's new owner would make a client that routes by `map` alone wait for a map that never comes. */
function confirmWrongGroup<T>(replica: Replica, run: (done: Done<T>) => void, done: Done<T>): void {
  run((error, value) => {
    if (error?.code !== "WRONG_GROUP") return done(error, value);
    probeRead(replica, (probeError) => (probeError === null ? run(done) : done(probeError, value)));
  });
}
