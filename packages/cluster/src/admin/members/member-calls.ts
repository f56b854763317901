/** `node.members`: runs the procedures of the commands on members for a program, each call under one deadline. */
import { argument, forwardAbort, QuorateError, type Reason } from "@quorate/base";
import { limitWait, type MemberChange } from "@quorate/client";
import { CALL_OPTIONS } from "@quorate/machine";
import type { Quorate } from "@quorate/sdk";
import { NodeAccess } from "../../groups/node-access.ts";
import { readAvailableCatalog } from "../available-view.ts";
import { isPassingRefusal } from "../passing-refusal.ts";
import { changeMember, unlessNoCatalog } from "./change-member.ts";
import type { ClusterMembers, MemberVoteOptions, MemberOptions, MemberRemovalOptions } from "./cluster-members.ts";
import { awaitReports, describeMembers, type MemberInfo } from "./member-reports.ts";
import { limitOf, type MemberTask, untilNextPoll } from "./member-task.ts";
import { untilCaughtUp, untilRemoved, untilVacated } from "./member-wait.ts";
import { beginRemoval } from "./remove-node.ts";

/** Copying begins only once the lock of a dead placement controller has expired. */
const CHANGE_TIMEOUT_MS = 120_000;
const SHORT_TIMEOUT_MS = 10_000;

interface MembersContext extends Pick<MemberTask, "clock" | "warn"> {
  readonly quorate: Quorate;
  readonly self: number;
  /** Aborts when the node closes or fails. */
  readonly ended: AbortSignal;
}

export function createClusterMembers(context: MembersContext): ClusterMembers {
  const { flag, optional, options, wholeNumber } = argument;
  const node = wholeNumber(1, 1023);
  const addition = { node, options: options({ ...CALL_OPTIONS, force: flag }) };
  return argument.withCheckedArguments<ClusterMembers>("members", new MemberCalls(context), {
    list: { options: options(CALL_OPTIONS) },
    add: addition,
    replace: addition,
    remove: { node, options: options({ ...CALL_OPTIONS, force: flag, allowFewer: flag }) },
    handOver: { to: optional(node), options: options(CALL_OPTIONS) },
  });
}

class MemberCalls implements ClusterMembers {
  readonly #context: MembersContext;
  #isRemoving = false;

  constructor(context: MembersContext) {
    this.#context = context;
  }

  list(options: MemberOptions = {}): Promise<readonly MemberInfo[]> {
    return this.#run("list()", SHORT_TIMEOUT_MS, options, async (task) =>
      describeMembers(await awaitReports(task.nodes, task)),
    );
  }

  add(node: number, options: MemberVoteOptions = {}): Promise<void> {
    return this.#giveVote(`add(${node})`, node, options);
  }

  replace(node: number, options: MemberVoteOptions = {}): Promise<void> {
    return this.#giveVote(`replace(${node})`, node, options);
  }

  remove(node: number, options: MemberRemovalOptions = {}): Promise<void> {
    const { force = false, allowFewer = false } = options;
    return this.#run(`remove(${node})`, CHANGE_TIMEOUT_MS, options, async (task) => {
      const isStandby = await this.#isStandbyNode(node, task);
      // The leader would queue a second removal, which was checked against the same voters as the first.
      while (this.#isRemoving) {
        task.onWaiting?.("another removal is in progress");
        await untilNextPoll(task);
      }
      this.#isRemoving = true;
      try {
        if (isStandby) await this.#beginRemoval(node, task, force, allowFewer);
        else await this.#change({ action: "remove", node, force }, task, allowFewer);
      } catch (error) {
        // An earlier call has come this far. Only the leader can tell: the reports of other nodes may be stale.
        if (!isRefusal(error, "not-a-member")) throw error;
      } finally {
        this.#isRemoving = false;
      }
      if (isStandby) await untilRemoved(this.#context.quorate, node, task);
      else await untilVacated(this.#context.quorate, node, task).catch(unlessNoCatalog);
    });
  }

  handOver(to?: number, options: MemberOptions = {}): Promise<void> {
    return this.#run(`handOver(${to ?? ""})`, SHORT_TIMEOUT_MS, options, async (task) => {
      const node = to ?? (await this.#chooseLeader(task));
      await this.#change({ action: "transfer", node, force: false }, task);
    });
  }

  #giveVote(call: string, node: number, options: MemberVoteOptions): Promise<void> {
    return this.#run(call, CHANGE_TIMEOUT_MS, options, async (task) => {
      await this.#change({ action: "add", node, force: options.force ?? false }, task);
      await untilCaughtUp(this.#context.quorate, node, task).catch(unlessNoCatalog);
    });
  }

  /** Returns the other node that leads already, or else the follower with the most entries. */
  async #chooseLeader(task: CallTask): Promise<number> {
    const { self } = this.#context;
    const others = [...(await awaitReports(task.nodes, task)).values()]
      .filter(({ node }) => node !== self)
      .sort((one, other) => (other.applied ?? 0) - (one.applied ?? 0));
    const chosen =
      others.find(({ role }) => role === "leader") ??
      others.find(({ role, vote }) => role === "follower" && vote !== "lost");
    if (chosen !== undefined) return chosen.node;
    throw new QuorateError(
      "NO_REPLICA",
      `node ${self} cannot hand over, because no other voter answers. Start or add one first`,
      { outcome: "not-applied" },
    );
  }

  /** A node that has not registered has no site, and is a member of the main group at most. */
  async #isStandbyNode(node: number, task: CallTask): Promise<boolean> {
    const catalog = await readAvailableCatalog(this.#context.quorate, limitOf(task), task.warn).catch(unlessNoCatalog);
    if (catalog?.standby === undefined) return false;
    const { standby } = catalog.standby;
    return catalog.nodes.some((each) => each.node === node && each.site === standby && each.state !== "removed");
  }

  /** Outlasts elections, during which the checks refuse. */
  async #beginRemoval(node: number, task: CallTask, force: boolean, allowFewer: boolean): Promise<void> {
    const confirmFewer = createConfirmFewer(allowFewer);
    const onAccepted = (): void => task.nodes.noteOtherChange();
    for (;;) {
      try {
        return await beginRemoval(this.#context.quorate, node, { ...task, force, confirmFewer, onAccepted });
      } catch (error) {
        if (!(error instanceof QuorateError) || !isPassingRefusal(error)) throw error;
        task.onWaiting?.(error.message);
      }
      await untilNextPoll(task);
    }
  }

  /** Instances of a service start together, so a change waits for its turn, and is then checked anew. */
  async #change(change: MemberChange, task: CallTask, allowFewer: boolean = false): Promise<void> {
    const confirmFewer = createConfirmFewer(allowFewer);
    for (;;) {
      try {
        await changeMember(this.#context.quorate, change, { ...task, confirmFewer });
        return;
      } catch (error) {
        if (!isRefusal(error, "leader-busy")) throw error;
        task.onWaiting?.(error.message);
      }
      await untilNextPoll(task);
    }
  }

  async #run<T>(
    call: string,
    defaultMs: number,
    options: MemberOptions,
    work: (task: CallTask) => Promise<T>,
  ): Promise<T> {
    const { quorate, clock, warn, ended, self } = this.#context;
    const { timeoutMs = defaultMs, signal } = options;
    const nodes = new RequestTracker(quorate);
    let obstacle = "";
    const onWaiting = (what: string): void => void (obstacle = `: ${what}`);
    const errorOf = (code: "DEADLINE" | "ABORTED"): QuorateError => {
      const outcome = nodes.mayHaveChanged ? "unknown" : "not-applied";
      if (ended.aborted)
        return new QuorateError(
          "CLOSED",
          `members.${call} has ended, because node ${self} has stopped. Call again on another node`,
          { outcome },
        );
      const what = code === "ABORTED" ? "was aborted" : `is not complete after ${timeoutMs} ms`;
      return new QuorateError(code, `members.${call} ${what}${obstacle}. To continue, call again`, { outcome });
    };
    if (ended.aborted || signal?.aborted === true) throw errorOf("ABORTED");
    const stop = new AbortController();
    const stopForwarding = forwardAbort(signal === undefined ? [ended] : [ended, signal], stop);
    try {
      // The steps have no limits of their own: `stop` ends them.
      const task = { clock, warn, nodes, onWaiting, timeoutMs: 0, signal: stop.signal, caller: "program" } as const;
      return await limitWait(clock, timeoutMs, stop.signal, work(task), errorOf);
    } finally {
      stopForwarding();
      stop.abort();
    }
  }
}

interface CallTask extends MemberTask {
  readonly nodes: RequestTracker;
}

/** Sends the requests of one call, and knows whether all were refused. */
class RequestTracker extends NodeAccess {
  readonly #quorate: Quorate;
  #unrefusedCount = 0;

  constructor(quorate: Quorate) {
    super(quorate.client);
    this.#quorate = quorate;
  }

  get mayHaveChanged(): boolean {
    return this.#unrefusedCount > 0;
  }

  /** Counts a change that does not go through `changeMembers`. */
  noteOtherChange(): void {
    this.#unrefusedCount += 1;
  }

  override async changeMembers(endpoint: string, change: MemberChange, options: MemberOptions = {}): Promise<void> {
    this.#unrefusedCount += 1;
    try {
      // Only the client's removal makes the keyed groups follow. It cannot ask a node whose address is unknown.
      if (change.action !== "remove") await super.changeMembers(endpoint, change, options);
      else if (endpoint.includes("://")) await this.#quorate.client.changeMembers(endpoint, change, options);
      else throw new QuorateError("NO_LEADER", `no address of ${endpoint} is known`, { outcome: "not-applied" });
    } catch (error) {
      if (error instanceof QuorateError && error.outcome === "not-applied") this.#unrefusedCount -= 1;
      throw error;
    }
  }
}

function createConfirmFewer(allowFewer: boolean): (fewer: string, saferStep?: string) => void {
  return (fewer, saferStep = "Add another node first") => {
    const message = `nothing was changed. ${fewer}. ${saferStep}, or confirm with { allowFewer: true }`;
    if (!allowFewer) throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
  };
}

function isRefusal(error: unknown, reason: Reason): error is QuorateError {
  return error instanceof QuorateError && error.reason === reason;
}
