/** Written against this release. Add to it, but change nothing that is here. */
import { connect, createNode, Fence, fromReducer, machineClient, QuorateError, REVISION_JUMP } from "quorate";
import { restoreSnapshot, saveFolder, saveSnapshot, startTestCluster } from "quorate";
import type { HeldLock, Kv, KvEntry, NodeOptions, Quorate, SaveFolderOptions } from "quorate";

const counter = fromReducer({
  name: "counter",
  version: 1,
  initial: 0,
  apply: (sum: number, add: number) => [sum + add, `${sum + add}`],
});

export async function count(options: Omit<NodeOptions, "machines">): Promise<string> {
  const node = await createNode({ ...options, machines: [counter] });
  const q: Quorate = connect([node.endpoint]);
  const client = q.machine(counter);
  const logged: typeof client = { ...client, call: (add, callOptions) => client.call(add + 0, callOptions) };
  try {
    return (await logged.call(1)) + (await machineClient(q.client, counter).read(null));
  } catch (error) {
    return error instanceof QuorateError ? error.outcome : "failed";
  }
}

export async function follow(kv: Kv): Promise<readonly KvEntry[]> {
  const entries: KvEntry[] = [];
  for await (const event of kv.watch({ prefix: "" })) {
    if (event.type === "changes")
      for (const change of event.changes) if (change.type === "put") entries.push(change.entry);
  }
  return entries;
}

export async function guard(): Promise<number> {
  const { lock } = connect((await startTestCluster()).endpoints);
  const fence = new Fence();
  return lock.withLock("job", (held: HeldLock) => fence.run(held.token, async () => held.token));
}

export const save = (options: SaveFolderOptions) => saveFolder(options);
export const others = [saveSnapshot, restoreSnapshot, REVISION_JUMP + 1];
