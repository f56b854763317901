import { compare, fromReducer, operation } from "quorate";
import { ignoreQuorateError, latency, newId, repeat, signalWhile } from "./common.ts";

function notices(hasBug) {
  const notice = fromReducer({
    name: "notice",
    version: 1,
    initial: { text: "", stamp: 0 },
    apply: (state, edit) => [edit.stamp > state.stamp ? edit : state, null],
  });
  const client = (q, { isLoaded, violated }) =>
    repeat(
      isLoaded,
      async () => {
        const board = q.machine(notice);
        const before = await board.read();
        await latency();
        const stamp = hasBug ? Date.now() : Math.max(Date.now(), before.stamp + 1);
        await board.call({ text: newId(), stamp });
        if ((await board.read()).text === before.text) violated("the board shows the old text after a saved edit");
      },
      150,
    );
  return { machines: [notice], clients: [client, client, client] };
}

function checkout(hasBug) {
  let declined;
  const orders = fromReducer({
    name: "orders",
    version: 1,
    initial: [],
    apply: (ids, id) => [[...ids, id], null],
    query: (ids, wanted) => wanted.some((id) => ids.includes(id)),
  });
  async function hasFailed(q, id, error) {
    if (error.outcome !== "unknown") return error.outcome === "not-applied";
    if (hasBug) return !(await q.machine(orders).read([id]));
    if (!error.request) return false;
    return (await q.client.settle(error.request)).outcome === "not-applied";
  }
  const client = (q, { isLoaded }) =>
    repeat(isLoaded, async () => {
      const id = newId();
      try {
        await q.machine(orders).call(id, { timeoutMs: 500 });
      } catch (error) {
        ignoreQuorateError(error);
        if (await hasFailed(q, id, error)) declined.push(id);
      }
    });
  return {
    machines: [orders],
    async begin() {
      declined = [];
    },
    clients: [client, client, client],
    invariants: [
      async (q) => ((await q.machine(orders).read(declined)) ? "an order exists that was reported as failed" : null),
    ],
  };
}

function comments(hasBug) {
  const range = { prefix: "comments/" };
  const author = (q, { isLoaded }) => {
    let parent = "none";
    return repeat(isLoaded, async () => {
      const key = `comments/${newId()}`;
      await q.kv.put(key, parent);
      parent = key;
    });
  };
  const viewer = (q, { isLoaded, violated }) => {
    const signal = signalWhile(isLoaded);
    return repeat(isLoaded, async () => {
      const page = await q.kv.range(range, { limit: 10_000 });
      const shown = new Set(["none", ...page.entries.map(({ key }) => key)]);
      const fromRevision = hasBug ? undefined : page.revision;
      for await (const event of q.kv.watch(range, { fromRevision, signal })) {
        if (event.kind !== "changes") continue;
        for (const { key, entry } of event.changes) {
          if (!shown.has(entry.text)) violated("a reply is shown without the comment that it answers");
          shown.add(key);
        }
      }
    });
  };
  return {
    async begin(q) {
      await q.kv.put("comments/first", "none");
    },
    clients: [author, author, viewer],
  };
}

function loginCodes(hasBug) {
  const client = (q, { isLoaded }) =>
    repeat(isLoaded, async () => {
      const key = `codes/${newId()}`;
      await q.kv.put(key, "created", { ttlMs: 1_000 });
      await latency(); // sends the text message
      if (hasBug) {
        await q.kv.put(key, "sent", { keepLifetime: true });
      } else {
        const put = operation.put(key, "sent", { keepLifetime: true });
        await q.kv.transaction().when(compare.present(key)).do(put).commit();
      }
    });
  return {
    clients: [client, client],
    invariants: [
      async (q) => ((await q.kv.count({ prefix: "codes/" })).count === 0 ? null : "an old login code is still valid"),
    ],
  };
}

export const MACHINE_BUGS = [
  { bug: "The machine orders edits by the wall clocks of the clients.", program: notices },
  {
    bug: "After an unknown outcome, the client reads the state instead of settling a call that may still apply.",
    program: checkout,
    seed: 2,
  },
  {
    bug: "The viewer lists the keys and then watches from the present, not from the revision of the list.",
    program: comments,
    seed: 3,
  },
  { bug: "A put with keepLifetime recreates an expired key without a TTL.", program: loginCodes },
];
