import { forwardAbort, QuorateError } from "@quorate/base";
import { pause } from "@quorate/client";
import type { Quorate } from "@quorate/sdk";
import { NodeAccess } from "../../groups/node-access.ts";
import { type MemberTask, throwIfAborted } from "./member-task.ts";

const POLL_MS = 500;
const STATUS_LIMIT = { timeoutMs: 2_000 };

/**
 * Waits until a node answers a linearizable read, which it can do only once its replica of the main group has caught
 * up. If only its peers reach the node, waits until its status shows that it serves and knows a leader.
 */
export async function untilServes({ client, kv }: Quorate, node: number, task: MemberTask): Promise<void> {
  const nodes = new NodeAccess(client);
  const ended = new AbortController();
  const { signal } = ended;
  /** What a node that only its peers reach has last said, while it does not serve. */
  let obstacle = "";
  const servesBehindPeer = async (): Promise<boolean> => {
    try {
      const {
        through,
        role = "removed",
        leader = 0,
        halt = "",
      } = await nodes.status(nodes.endpointOf(node), STATUS_LIMIT);
      if (through === undefined) return false;
      if (role === "removed") obstacle = "it is starting, or is not a member";
      else obstacle = halt || (leader === 0 ? "it knows no leader" : "");
      return obstacle === "";
    } catch (error) {
      // The read reports why a node does not answer.
      if (error instanceof QuorateError) return false;
      throw error;
    }
  };
  const read = async (): Promise<void> => {
    try {
      await kv.get("quorate/ready", { at: node, timeoutMs: task.timeoutMs, signal });
    } catch (error) {
      if (signal.aborted || (await servesBehindPeer())) return;
      if (obstacle === "") throw error;
      const message = `node ${node} runs, but does not serve yet: ${obstacle}. To see more: quorate status`;
      throw new QuorateError("DEADLINE", message, { outcome: "not-applied", cause: error });
    }
  };
  const poll = async (): Promise<void> => {
    do await pause(task.clock, POLL_MS, signal);
    while (!signal.aborted && !(await servesBehindPeer()));
  };
  const stopForwarding = forwardAbort(task.signal === undefined ? [] : [task.signal], ended);
  try {
    await Promise.race([read(), poll()]);
    throwIfAborted(task);
  } finally {
    stopForwarding();
    ended.abort();
  }
}
