import { rulesOf, SESSION_MACHINE } from "@quorate/machine";
import type { Applier } from "../apply/applier.ts";
import type { ReplicaContext } from "../context/replica-context.ts";
import type { AppliedFile, Era } from "../context/applied-file.ts";

const UNKNOWN = "";
const FOLLOW_STEPS = 'follow "Change the version of Node.js" in docs/operating/upgrading.md';

type Context = Pick<ReplicaContext, "group" | "directory" | "isTrusted" | "wake">;

/**
 * Records the results of a replica, and compares a replay with what the previous process recorded
 * (rule 29). Seals do the same for states, but they lag far behind if the state is large.
 *
 * Another major version of Node.js may compute other states, and neither record shows that in time. So a replica does not
 * replay the application's machines under one. For that, the file must name every version that may have run an entry:
 *
 * - A process applies no new entry before the file names its version.
 * - After a crash, that version may have run every entry on the disk. After a clean stop, the file says where it ended.
 */
export class ReplayCheck {
  readonly #context: Context;
  readonly #file: AppliedFile;
  readonly #applier: Applier;
  /** In ascending order of slots. */
  readonly #earlier: readonly Era[];
  /** The record that the replay has yet to confirm. It stays in the file until then. */
  #expected: { readonly slot: number; readonly digest: number } | null = null;
  #hasWarned = false;
  readonly #startSlot: number;
  /** Whether the file on disk covers the entries that this process will apply. */
  #isOnFile: boolean;

  /** @param startSlot - the highest slot that the disk knew when the replica started. */
  constructor(context: Context, file: AppliedFile, applier: Applier, startSlot: number) {
    this.#context = context;
    this.#file = file;
    this.#applier = applier;
    const [slot, digest, nodeJs, earlier] = file.get(context.group) ?? [0, 0, UNKNOWN, []];
    const hasEnded = earlier.at(-1)?.[0] === slot && earlier.at(-1)?.[1] === nodeJs;
    const isSame = nodeJs === file.options.nodeJs;
    let eras: readonly Era[] = earlier;
    if (isSame && hasEnded) eras = earlier.slice(0, -1);
    else if (!isSame && !hasEnded) eras = [...earlier, [startSlot, nodeJs]];
    this.#startSlot = startSlot;
    this.#isOnFile = isSame && !hasEnded;
    // A record of slots that the disk does not know may be that of an earlier replica.
    const isInLog = (each: number): boolean => each > applier.appliedTo && each <= startSlot;
    // A trusted replica makes the entries of other versions its own.
    this.#earlier = eras.filter(([slotTo, each]) => isInLog(slotTo) && (each === UNKNOWN || !context.isTrusted));
    applier.inheritedTo = this.#earlier.findLast(([, each]) => each === UNKNOWN)?.[0] ?? 0;
    if (isInLog(slot)) this.#expected = { slot, digest };
    this.#store(this.#expected?.slot ?? 0, this.#expected?.digest ?? 0);
    if (!this.#isOnFile) {
      file.hurry(() => {
        this.#isOnFile = true;
        context.wake();
      });
    }
  }

  mayApply(slot: number): boolean {
    return this.#isOnFile || slot <= this.#startSlot;
  }

  /** Whether the replay has yet to reach the recorded results. A checkpoint could then keep wrong ones for good. */
  get isPending(): boolean {
    return this.#expected !== null && this.#expected.slot > this.#applier.appliedTo;
  }

  /** Must be called after each entry. Returns why the state cannot be used; null if it can. */
  entryApplied(): "replayed" | "unchecked" | null {
    const { appliedTo, auditedSlot, digest } = this.#applier;
    if (auditedSlot === appliedTo && this.#earlier.length > 0) {
      if (this.#isUnchecked(appliedTo)) return "unchecked";
      this.#warnOfOtherNodeJs(appliedTo);
    }
    const expected = this.#expected;
    if (expected !== null && expected.slot > appliedTo) return null;
    if (expected?.slot === appliedTo && expected.digest !== digest && !this.#context.isTrusted) return "replayed";
    this.#expected = null;
    // Only the application's machines cause further writes while the node runs.
    if (expected !== null || auditedSlot === appliedTo) this.#record();
    return null;
  }

  /** Records the present results, and that this process applies no more. */
  close(): void {
    const { appliedTo, digest, composite } = this.#applier;
    // An earlier process may have run all entries up to `startSlot`.
    const isComplete = appliedTo >= this.#startSlot && (composite.auditedChanges ?? 0) > 0;
    if (isComplete) this.#store(appliedTo, digest, true);
    else this.#record();
  }

  #record(): void {
    const { appliedTo, digest } = this.#applier;
    if ((this.#expected?.slot ?? -1) < appliedTo) this.#store(appliedTo, digest);
  }

  /** Withdraws the results of this process, so that a corrected release can replay the log. */
  diverged(isUnchecked: boolean): void {
    // The earlier Node.js must be able to run the entries that arrive while this process is halted.
    this.#store(this.#expected?.slot ?? 0, this.#expected?.digest ?? 0, isUnchecked);
  }

  /** Says why the entry at `slot` is `unchecked`. */
  describeRefusal(slot: number): string {
    return `it runs Node.js ${this.#file.options.nodeJs}, and would have to replay steps that ran with Node.js ${this.#findNodeJs(slot)}`;
  }

  /** Says whether Node.js may have caused a difference from `slot` on; empty if nothing points to it. */
  describeOtherNodeJs(slot: number): string {
    const { nodeJs } = this.#file.options;
    const others = this.#earlier.filter(([slotTo, each]) => slotTo >= slot && each !== nodeJs).map(([, each]) => each);
    const earlier = others.find((each) => each !== UNKNOWN);
    const peer = this.#context.directory.findOtherNodeJs();
    const likely = `The likely cause is the version of Node.js: this node runs Node.js ${nodeJs}, and`;
    const advice = `Start all nodes with the earlier one, and ${FOLLOW_STEPS}`;
    if (earlier !== undefined) return `${likely} ran ${earlier} at these entries. ${advice}`;
    if (peer !== null) return `${likely} node ${peer.node} runs ${peer.nodeJs}. ${advice}`;
    if (others.length === 0) return "";
    return `If the release that stored these entries ran another Node.js than ${nodeJs}, that is the likely cause. ${advice}`;
  }

  /** Returns the version with which an earlier process may have run `slot`. */
  #findNodeJs(slot: number): string {
    return this.#earlier.find(([slotTo]) => slotTo >= slot)?.[1] ?? UNKNOWN;
  }

  #isUnchecked(slot: number): boolean {
    const earlier = this.#findNodeJs(slot);
    if (earlier === UNKNOWN || Number.parseInt(earlier) === Number.parseInt(this.#file.options.nodeJs)) return false;
    const logVersion = this.#applier.composite.versions.get(SESSION_MACHINE) ?? 0;
    return rulesOf(logVersion).replaysUnderSameNodeJs;
  }

  #warnOfOtherNodeJs(slot: number): void {
    const { nodeJs, warn } = this.#file.options;
    const earlier = this.#findNodeJs(slot);
    if (this.#hasWarned || earlier === UNKNOWN || earlier === nodeJs) return;
    this.#hasWarned = true;
    warn(
      `group ${this.#context.group} replays commands with Node.js ${nodeJs} that ran with ${earlier}. If a machine uses ** or Math, ` +
        `their results may change. To avoid a replay, ${FOLLOW_STEPS}`,
    );
  }

  #store(slot: number, digest: number, hasEnded: boolean = false): void {
    const { nodeJs } = this.#file.options;
    const eras: readonly Era[] = hasEnded ? [...this.#earlier, [slot, nodeJs]] : this.#earlier;
    this.#file.set(this.#context.group, [slot, digest, nodeJs, eras]);
  }
}
