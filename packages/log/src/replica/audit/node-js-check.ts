import { rulesOf, SESSION_MACHINE } from "@quorate/machine";
import type { Applier } from "../apply/applier.ts";
import type { ReplicaContext } from "../context/replica-context.ts";
import type { AppliedFile, Era } from "../context/applied-file.ts";

const UNKNOWN = "";
const FOLLOW_STEPS = 'follow "Change the version of Node.js" in docs/operating/upgrading.md';

type Context = Pick<ReplicaContext, "group" | "directory" | "isTrusted">;

/**
 * Knows which version of Node.js has first run each entry of a replica's log (rule 29).
 *
 * Another major version may compute other states, and neither results nor seals show that in time. So a replica does not
 * replay the application's machines under one. For that, the file `applied` must name every version that may have run an entry:
 *
 * - A process applies no new entry before the file names its version.
 * - After a crash, that version may have run every entry on the disk. After a clean stop, the file says where it ended.
 */
export class NodeJsCheck {
  /** In ascending order of slots. */
  readonly earlier: readonly Era[];
  /** Whether the file that the last process has left covers the entries that this one will apply. */
  readonly wasOnFile: boolean;
  readonly #context: Context;
  readonly #file: AppliedFile;
  readonly #applier: Applier;
  #hasWarned = false;

  /** @param startSlot - the highest slot that the disk knew when the replica started. */
  constructor(context: Context, file: AppliedFile, applier: Applier, startSlot: number) {
    this.#context = context;
    this.#file = file;
    this.#applier = applier;
    const { slot = 0, nodeJs = UNKNOWN, earlier = [] } = file.get(context.group) ?? {};
    const hasEnded = earlier.at(-1)?.[0] === slot && earlier.at(-1)?.[1] === nodeJs;
    const isSame = nodeJs === file.options.nodeJs;
    let eras: readonly Era[] = earlier;
    if (isSame && hasEnded) eras = earlier.slice(0, -1);
    else if (!isSame && !hasEnded) eras = [...earlier, [startSlot, nodeJs]];
    this.wasOnFile = isSame && !hasEnded;
    // A record of slots that the disk does not know may be that of an earlier replica.
    const isInLog = (each: number): boolean => each > applier.appliedTo && each <= startSlot;
    // A trusted replica makes the entries of other versions its own.
    this.earlier = eras.filter(([slotTo, each]) => isInLog(slotTo) && (each === UNKNOWN || !context.isTrusted));
    applier.inheritedTo = this.earlier.findLast(([, each]) => each === UNKNOWN)?.[0] ?? 0;
  }

  /** Must be called after each entry. Returns whether this version was allowed to run it. */
  entryApplied(): boolean {
    const { appliedTo, auditedSlot } = this.#applier;
    if (auditedSlot !== appliedTo || this.earlier.length === 0) return true;
    if (this.#isUnchecked(appliedTo)) return false;
    this.#warnOfOtherNodeJs(appliedTo);
    return true;
  }

  /** Says why the entry at `slot` is `unchecked`. */
  describeRefusal(slot: number): string {
    return `it runs Node.js ${this.#file.options.nodeJs}, and would have to replay steps that ran with Node.js ${this.#findNodeJs(slot)}`;
  }

  /** Says whether Node.js may have caused a difference from `slot` on; empty if nothing points to it. */
  describeOtherNodeJs(slot: number): string {
    const { nodeJs } = this.#file.options;
    const others = this.earlier.filter(([slotTo, each]) => slotTo >= slot && each !== nodeJs).map(([, each]) => each);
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
    return this.earlier.find(([slotTo]) => slotTo >= slot)?.[1] ?? UNKNOWN;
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
}
