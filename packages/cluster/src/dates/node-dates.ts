import { QuorateError } from "@quorate/base";
import type { StatusFields } from "@quorate/client";
import { random48Bits, type Replica } from "@quorate/log";
import { EFFECTS_MACHINE, RANGES_MACHINE } from "@quorate/keyed";
import { belongsToApplication, DATE_MACHINE, isUrgent, machineNameOf, needsOf } from "@quorate/machine";
import type { ServedReplica } from "@quorate/net";
import { MAIN_GROUP } from "@quorate/ranges";
import { DATE_TOPIC, dateCodec } from "@quorate/sdk";
import { needsDate } from "../groups/group-machines.ts";
import type { Duty } from "../runtime/duty.ts";
import type { NodeContext, NodePart } from "../runtime/node-context.ts";
import { type AnswerTopic, decodeContent } from "../runtime/node-requests.ts";
import { DatedWatches } from "./dated-watches.ts";
import { DATE_STEP_TOPIC, GroupDate, type GroupDateContext, groupCodec, noLeader } from "./group-date.ts";
import { MajorityClock, WALL_CLOCK_TOPIC, wallClockCodec } from "./majority-clock.ts";
import { passingRuns } from "../runtime/passing-runs.ts";

const TICK_MS = 1_000;
const TICKS_PER_CHECK = 5;

/** Sets the dates of the groups that this node leads. Without code of the application, it only answers requests. */
export class NodeDates implements NodePart {
  readonly #context: NodeContext;
  readonly #groupContext: GroupDateContext;
  readonly #groups = new Map<number, GroupDate>();
  readonly #watches = new WeakMap<GroupDate, DatedWatches>();
  /** The machines whose commands can run code of the application. */
  readonly #commanded: ReadonlySet<string>;
  /** Those whose commands can run a reducer that declares dates. Each such command checks for a jump of the wall clock. */
  readonly #dated: ReadonlySet<string>;
  readonly #queried: ReadonlySet<string>;
  readonly #duty: Duty;
  #ticks = 0;

  constructor(context: NodeContext) {
    let nonce = random48Bits(context.seed, "dates");
    this.#context = context;
    this.#duty = context.duty("dates", { round: () => this.#tick(), wakeMs: TICK_MS, isPeriodic: true });
    const namesOf = (need: "dates" | "datedQueries"): string[] =>
      context.machines.filter((machine) => needsOf(machine)[need]).map(({ name }) => name);
    const dated = namesOf("dates");
    const majority = new MajorityClock(context);
    this.#groupContext = { ...context, majority, nextNonce: () => ++nonce, awaitsResult: dated.length > 0 };
    const carriers = [RANGES_MACHINE, EFFECTS_MACHINE, DATE_MACHINE];
    const own = context.machines.map(({ name }) => name).filter(belongsToApplication);
    this.#commanded = new Set([...dated, ...own, ...carriers]);
    this.#dated = new Set(dated.length === 0 ? [] : [...dated, ...carriers]);
    this.#queried = new Set(namesOf("datedQueries"));
  }

  readonly topics: Readonly<Record<string, AnswerTopic>> = {
    [WALL_CLOCK_TOPIC]: () => wallClockCodec.encode(this.#context.clock.wallMs()),
    [DATE_STEP_TOPIC]: async (content) => {
      const group = decodeContent(groupCodec, content);
      const date = this.#groups.get(group);
      if (date === undefined) throw noLeader(group);
      await date.stepForFollower();
      return new Uint8Array(0);
    },
    [DATE_TOPIC]: async () => {
      const voters = this.#context.mainReplica()?.state().membership.members.voters ?? [];
      if (voters.length === 0) throw noLeader(MAIN_GROUP);
      const { earliestMs } = await this.#groupContext.majority.measure(voters.map(({ node }) => node));
      return dateCodec.encode(Math.max(0, Math.floor(this.#context.clock.nowMs() + earliestMs)));
    },
  };

  /** The number of problems with clocks that this node has noticed. */
  get problemCount(): number {
    return this.#problems.length;
  }

  status(): StatusFields {
    return this.problemCount === 0 ? {} : { clockProblems: this.#problems.join("\n") };
  }

  /** Returns `served`, whose commands and queries wait until the log has the present date. */
  serve(replica: Replica, served: ServedReplica): ServedReplica {
    if (!needsDate(replica.group, this.#context.machines)) return served;
    const date = new GroupDate(this.#groupContext, replica);
    this.#groups.set(replica.group, date);
    this.#duty.start();
    date.confirm();
    const submit: ServedReplica["submit"] = (request, releasedTo, machine, command, done) => {
      if (!this.#mustWait(date, request.session, machine, command))
        return served.submit(request, releasedTo, machine, command, done);
      if (replica.group === MAIN_GROUP && request.session !== 0) date.waitingSessions.add(request.session);
      date.beforeCommand((error) => {
        if (error === null) return submit(request, releasedTo, machine, command, done);
        done(
          new QuorateError(error.code, error.message, {
            outcome: "not-applied",
            detail: error.detail,
            request,
            cause: error,
          }),
          undefined as never,
        );
      });
    };
    const dated: ServedReplica = {
      ...served,
      submit,
      submitRun: passingRuns(
        served,
        ({ request, machine, command }) => !this.#mustWait(date, request.session, machine, command),
      ),
      read: (level, minRevision, machine, query, done) => {
        const read = (): void => served.read(level, minRevision, machine, query, done);
        if (level === "stale" || level === "session" || !this.#queried.has(machine) || !date.holdsQueries)
          return read();
        date.beforeQuery((error) => (error === null ? read() : done(error, undefined as never)));
      },
    };
    const watches = new DatedWatches(date, dated);
    this.#watches.set(date, watches);
    return {
      ...dated,
      watch: (minRevision, machine, ...rest) =>
        (this.#queried.has(machine) ? watches : served).watch(minRevision, machine, ...rest),
    };
  }

  #mustWait(date: GroupDate, session: number, machine: string, command: Uint8Array): boolean {
    if (date.leads) return this.#dated.size > 0 && this.#dated.has(machineNameOf(machine)) && date.holdsCommands;
    // The main group applies the commands of a client in their order, whichever machines they are for.
    if (date.waitingSessions.has(session) && !isUrgent(machine, command)) return true;
    return this.#commanded.has(machineNameOf(machine)) && date.holdsCommands;
  }

  get #problems(): readonly string[] {
    const standing = [...this.#groups.values()].map(({ problem }) => problem).filter((problem) => problem !== "");
    return [...this.#groupContext.majority.problems.values(), ...standing.slice(0, 1)];
  }

  #tick(): number {
    const checks = ++this.#ticks % TICKS_PER_CHECK === 0;
    for (const [group, date] of this.#groups) {
      if (date.isStopped) this.#groups.delete(group);
      else {
        date.confirm();
        this.#watches.get(date)!.tick();
      }
      if (checks || date.lacksDate) this.#context.bugs.guard("dates", () => date.check());
    }
    // Only leaders compare clocks, so no other node would notice that a problem has ended.
    if (![...this.#groups.values()].some(({ leads }) => leads)) this.#groupContext.majority.problems.clear();
    return TICK_MS;
  }
}
