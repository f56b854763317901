import { addressesOfArbiter } from "@quorate/catalog";
import { isSameTimeline, type Replica } from "@quorate/log";
import { standbyReplicasOf, type StandbyProgress, type StandbyTerms } from "@quorate/paxos";
import { type StandbyGroupReport, standbyReportCodec, TOPICS } from "@quorate/placement";
import { compareMarks, withMarks } from "./arbiter.ts";
import { silenceOf, type StandbyContext } from "./context.ts";
import type { ArbiterRecord, GroupMark } from "./messages.ts";

const DUTY = "mark keeper";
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
  /** Why the last attempt to store marks failed; empty if it succeeded. */
  problem = "";
  readonly #context: StandbyContext;
  /** The marks of the last answer of each arbiter. */
  readonly #stored = new Map<string, ReadonlyMap<number, GroupMark>>();
  #isStoring = false;
  #mustRunAgain = false;
  #verifyMs = -Infinity;
  #wasSilent = false;

  constructor(context: StandbyContext) {
    this.#context = context;
  }

  get groups(): readonly StandbyGroupReport[] {
    return this.#findLed().map((led) => {
      const { state, lagSlots, lagMs } = led.progress;
      const isUnknown = state === "in-sync" && led.terms.arbiter !== "" && !this.#isStored(led);
      return { group: led.replica.group, state: isUnknown ? "catching-up" : state, lagSlots, lagMs: Math.round(lagMs) };
    });
  }

  /** Must be called regularly. */
  tick(): void {
    const led = this.#findLed();
    const isWaiting = ({ progress }: LedGroup): boolean => progress.state === "waiting";
    if (this.permit === null && led.some(isWaiting)) this.#context.bugs.guard(DUTY, () => this.#borrowPermit());
    const isNeeded = led.some((each) => isWaiting(each) || each.progress.state === "fallen-back");
    const isSilent = !this.#isStandbyBack();
    if (this.permit !== null && !isNeeded && !isSilent) this.permit = null;
    // A fall-back may follow. Without a read now, its first compare-and-set would probably fail.
    if (isSilent && !this.#wasSilent) this.#verifyMs = -Infinity;
    this.#wasSilent = isSilent;
    this.run(led);
  }

  /** Must be called when a leader has a new request, or an operator has given a permit. */
  run(led: readonly LedGroup[] = this.#findLed()): void {
    const wanted = led.filter((each) => this.#mayStore(each));
    for (const { replica, terms, progress, mark } of wanted)
      if (progress.state === "waiting" && (terms.arbiter === "" || this.permit?.isForced === true))
        replica.fallBack(mark!);
    const marked = wanted.filter(({ terms }) => terms.arbiter !== "");
    if (marked.length === 0) this.problem = "";
    const isDue = this.#context.clock.nowMs() >= this.#verifyMs || this.problem !== "";
    const hasNews = marked.some((each) => !this.#isStored(each) || each.progress.state === "waiting");
    if (marked.length === 0 || (!isDue && !hasNews)) return;
    if (this.#isStoring) this.#mustRunAgain = true;
    else this.#context.bugs.guard(DUTY, () => this.#storeAll(marked));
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
    const { clock, bugs, signal } = this.#context;
    const arbiters = [...new Set(marked.map(({ terms }) => terms.arbiter))];
    this.#isStoring = true;
    const problems = await Promise.all(
      arbiters.map((name) =>
        this.#store(name).catch(
          (error: unknown) =>
            `the arbiter ${addressesOfArbiter(name)} cannot store marks: ${bugs.triage(DUTY, error).message}`,
        ),
      ),
    );
    this.#isStoring = false;
    if (signal.aborted) return;
    const problem = problems.find((each) => each !== "") ?? "";
    if (problem !== "" && this.problem === "") this.#context.warn("marks-not-stored", problem);
    this.problem = problem;
    this.#verifyMs = clock.nowMs() + VERIFY_MS;
    if (!this.#mustRunAgain) return;
    this.#mustRunAgain = false;
    this.run();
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
    this.#stored.delete(name);
    if (!isTrusted(record))
      return "the arbiter has lost its data, so this site cannot continue alone until both sites have adopted it again";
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
      others.map(async ({ node }) => standbyReportCodec.decode(await ask(node, TOPICS.standby, new Uint8Array(0)))),
    );
    const lender = answers.find((answer) => answer.status === "fulfilled" && answer.value.mayFallBack);
    if (lender?.status !== "fulfilled" || this.#context.signal.aborted) return;
    this.permit ??= { isForced: lender.value.isForced };
    this.run();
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
