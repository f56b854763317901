import { addressesOfArbiter } from "@quorate/catalog";
import { isSameTimeline, type Replica } from "@quorate/log";
import { standbyReplicasOf, type StandbyProgress, type StandbyTerms } from "@quorate/paxos";
import { type StandbyGroupReport, standbyReportCodec, TOPICS, NO_CONTENT } from "@quorate/placement";
import { unlessBug } from "../runtime/bugs.ts";
import type { Duty } from "../runtime/duty.ts";
import { compareMarks, withMarks } from "./arbiter.ts";
import { ArbiterError, silenceOf, type StandbyContext } from "./context.ts";
import type { ArbiterRecord, GroupMark } from "./messages.ts";

/** The marks are compared with the arbiter's this often, because it may have been replaced by an empty one. */
const VERIFY_MS = 5_000;
/** A node that was heard this recently is back. */
const BACK_MS = 1_000;

/** A group that this node leads, and that has standby replicas. */
interface LedGroup {
  readonly replica: Replica;
  readonly terms: StandbyTerms;
  readonly progress: StandbyProgress;
  readonly mark: GroupMark | null;
}

/** Stores the marks of the groups that this node leads at the arbiter, and lets their leaders fall back. */
export class MarkKeeper {
  /** An operator's permission to fall back. It ends when the standby is back. */
  permit: { readonly isForced: boolean } | null = null;
  /** Must be woken when a leader has a new request, or an operator has given a permit. */
  readonly duty: Duty;
  readonly #context: StandbyContext;
  /** The marks of the last answer of each arbiter. */
  readonly #stored = new Map<string, ReadonlyMap<number, GroupMark>>();
  #verifyMs = -Infinity;
  #wasSilent = false;

  constructor(context: StandbyContext) {
    const onProblem = (problem: string): void => context.warn("marks-not-stored", problem);
    this.#context = context;
    this.duty = context.duty("mark keeper", { round: () => this.#round(), onProblem });
  }

  get groups(): readonly StandbyGroupReport[] {
    return this.#findLed().map((led) => {
      const { state, lagSlots, lagMs } = led.progress;
      const isUnknown = state === "in-sync" && led.terms.arbiter !== "" && !this.#isStored(led);
      return { group: led.replica.group, state: isUnknown ? "catching-up" : state, lagSlots, lagMs: Math.round(lagMs) };
    });
  }

  /** Only starts requests, so that a silent arbiter cannot delay a fall-back that an operator has forced. */
  #round(): number {
    const led = this.#findLed();
    const isWaiting = ({ progress }: LedGroup): boolean => progress.state === "waiting";
    if (this.permit === null && led.some(isWaiting)) this.duty.spawn("permit", () => this.#borrowPermit());
    if (this.permit?.isForced === true) this.duty.spawn("note", () => this.#noteForcedPermit());
    const isNeeded = led.some((each) => isWaiting(each) || each.progress.state === "fallen-back");
    const isSilent = !this.#isStandbyBack();
    if (this.permit !== null && !isNeeded && !isSilent) this.permit = null;
    // A fall-back may follow. Without a read now, its first compare-and-set would probably fail.
    if (isSilent && !this.#wasSilent) this.#verifyMs = -Infinity;
    this.#wasSilent = isSilent;
    this.#serve(led);
    return this.#context.pauseMs();
  }

  #serve(led: readonly LedGroup[]): void {
    const wanted = led.filter((each) => this.#mayStore(each));
    const isForced = this.permit?.isForced === true && this.#context.forcedNote.isStored;
    for (const { replica, terms, progress, mark } of wanted)
      if (progress.state === "waiting" && (terms.arbiter === "" || isForced)) replica.fallBack(mark!);
    const marked = wanted.filter(({ terms }) => terms.arbiter !== "");
    const isDue = this.#context.clock.nowMs() >= this.#verifyMs || this.duty.problem !== "";
    const hasNews = marked.some((each) => !this.#isStored(each) || each.progress.state === "waiting");
    if (marked.length > 0 && (isDue || hasNews)) this.duty.spawn("store", () => this.#storeAll(marked));
  }

  async #noteForcedPermit(): Promise<void> {
    const { forcedNote } = this.#context;
    const wasStored = forcedNote.isStored;
    await forcedNote.store();
    if (!wasStored) this.duty.wake();
  }

  /** In mode `protection`, a silent standby stays in sync, and can take over, until an operator decides otherwise. */
  #mayStore({ mark, terms, progress: { state } }: LedGroup): boolean {
    if (mark === null) return false;
    if (mark.isInSync || state === "fallen-back") return true;
    return state === "waiting" && (terms.mode === "availability" || this.permit !== null);
  }

  #isStored({ terms, mark }: LedGroup): boolean {
    return mark !== null && compareMarks(mark, this.#stored.get(terms.arbiter)?.get(mark.group)) === 0;
  }

  async #storeAll(marked: readonly LedGroup[]): Promise<void> {
    const arbiters = [...new Set(marked.map(({ terms }) => terms.arbiter))];
    const problems = await Promise.all(
      arbiters.map((name) =>
        this.#store(name).catch(
          (error: unknown) => `the arbiter ${addressesOfArbiter(name)} cannot store marks: ${unlessBug(error).message}`,
        ),
      ),
    );
    this.#verifyMs = this.#context.clock.nowMs() + VERIFY_MS;
    const problem = problems.find((each) => each !== "");
    if (problem !== undefined) throw new ArbiterError("BAD_OPTION", problem, { outcome: "not-applied" });
  }

  /** Returns why the arbiter refuses the marks; empty if it does not. */
  async #store(name: string): Promise<string> {
    const timelines = this.#context.host.timelines!;
    const { number, id } = timelines.current;
    let led: readonly LedGroup[] = [];
    const arbiter = this.#context.arbiter(name);
    const isTrusted = (record: ArbiterRecord): boolean => arbiter.nameOf(record) === name;
    const record = await arbiter.update((old) => {
      // The nodes take turns at one key, one round trip each. So a retry includes the requests that came meanwhile.
      if (isSameTimeline(timelines.current, { number, id }))
        led = this.#findLed().filter((each) => each.terms.arbiter === name && this.#mayStore(each));
      const marks = led.map(({ mark }) => mark!);
      return isTrusted(old) ? withMarks(old, { number, id }, marks) : null;
    });
    this.#context.clock.reached?.("marks-stored");
    this.#stored.delete(name);
    if (!isTrusted(record))
      return "the arbiter has lost its data, so this site cannot continue alone until both sites have adopted it again. If the standby is gone and has not taken over, run: quorate site fall-back --force";
    if (!isSameTimeline(record.timeline, { number, id }))
      return `the arbiter has recorded a failover to timeline ${record.timeline.number}, so this site cannot continue alone`;
    const stored = new Map(record.marks.map((mark) => [mark.group, mark]));
    this.#stored.set(name, stored);
    for (const { replica, mark } of led) {
      const newest = stored.get(mark!.group);
      if (compareMarks(mark!, newest) === 0) replica.fallBack(mark!);
      // If that ballot no longer leads, only a still higher one can store marks again.
      else if (newest !== undefined && newest.ballot > replica.state().ballot) replica.stepDown();
    }
    return "";
  }

  /** A node that has restarted, or that the operator did not reach, gets the permit from another one. */
  async #borrowPermit(): Promise<void> {
    const { node: self, main, ask } = this.#context;
    const others = main.state().membership.members.voters.filter(({ node }) => node !== self);
    const answers = await Promise.allSettled(
      others.map(async ({ node }) => standbyReportCodec.decode(await ask(node, TOPICS.standby, NO_CONTENT))),
    );
    const lender = answers.find((answer) => answer.status === "fulfilled" && answer.value.mayFallBack);
    if (lender?.status !== "fulfilled" || this.#context.signal.aborted) return;
    this.permit ??= { isForced: lender.value.isForced };
    this.duty.wake();
  }

  #isStandbyBack(): boolean {
    const replicas = standbyReplicasOf(this.#context.main.state().membership.members);
    const back = replicas.filter((replica) => (silenceOf(this.#context, [replica]) ?? Infinity) < BACK_MS);
    return replicas.length === 0 || 2 * back.length > replicas.length;
  }

  #findLed(): readonly LedGroup[] {
    const leaders = this.#context.replicas().map((replica) => ({ replica, ...replica.state() }));
    return leaders.flatMap(({ replica, group, standby: progress, membership }) => {
      const terms = membership.members.standby;
      if (progress === undefined || progress === null || terms === undefined) return [];
      return [{ replica, terms, progress, mark: progress.mark === null ? null : { ...progress.mark, group } }];
    });
  }
}
