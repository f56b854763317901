import { hasDuplicates, ignoreQuorateError, latency, newId, repeat } from "./common.ts";

async function readAll(log) {
  const entries = [];
  for (;;) {
    const page = await log.read({ after: entries.at(-1)?.index });
    if (page.length === 0) return entries.map(({ value }) => value);
    entries.push(...page);
  }
}

function withReplica(q, name, store, isLoaded, step) {
  return repeat(isLoaded, async () => {
    const replica = await q.replicate(name, store);
    await repeat(
      () => isLoaded() && !replica.ended.aborted,
      () => step(replica),
    );
    await replica.close();
  });
}

function meters(hasBug) {
  let acknowledged;
  const client = (q, { isLoaded }) => {
    const log = q.log("readings");
    return repeat(isLoaded, async () => {
      const readings = [newId(), newId(), newId(), newId()];
      const appends = [];
      for (const reading of readings) {
        await latency(); // receives the next line of the upload
        const append = log.append(reading);
        append.catch(ignoreQuorateError);
        appends.push(append);
      }
      await (hasBug ? appends.at(-1) : Promise.all(appends));
      acknowledged.push(...readings);
    });
  };
  return {
    async begin() {
      acknowledged = [];
    },
    clients: [client, client],
    invariants: [
      async (q) => {
        const stored = new Set(await readAll(q.log("readings")));
        return acknowledged.every((id) => stored.has(id)) ? null : "an acknowledged reading is missing";
      },
    ],
  };
}

function sales(hasBug) {
  let disks;
  const clientOn =
    (host) =>
    (q, { isLoaded }) => {
      const disk = disks[host];
      const commit = async (changes) => {
        await latency();
        Object.assign(disk, changes);
      };
      const store = {
        open: () => disk.position,
        async apply(entries) {
          const rows = [...disk.rows, ...entries.map(({ value }) => value)];
          const { position } = entries.at(-1);
          if (hasBug) {
            await commit({ rows });
            await commit({ position });
          } else {
            await commit({ rows, position });
          }
          return entries.map(() => null);
        },
      };
      return withReplica(q, "sales", store, isLoaded, (replica) => replica.call(newId()));
    };
  return {
    async begin() {
      disks = [0, 1].map(() => ({ rows: [], position: "" }));
    },
    clients: [clientOn(0), clientOn(1)],
    invariants: [async () => (disks.some(({ rows }) => hasDuplicates(rows)) ? "a sale is listed twice" : null)],
  };
}

function signUps(hasBug) {
  let welcomed;
  const client = (q, { isLoaded, violated }) => {
    const users = new Set();
    let position = "";
    let hasCaughtUp = false;
    const store = {
      open: () => position,
      apply(entries) {
        for (const { value } of entries) users.add(value);
        position = entries.at(-1).position;
        return entries.map(() => null);
      },
    };
    return withReplica(q, "users", store, isLoaded, async (replica) => {
      if (welcomed.length === 0 || Math.random() < 0.3) {
        const user = newId();
        await replica.call(user);
        await latency(); // sends the welcome mail
        welcomed.push(user);
        return;
      }
      const user = welcomed.at(-1);
      await latency(); // the user follows the link in the mail
      if (!hasBug || !hasCaughtUp) await replica.barrier();
      hasCaughtUp = true;
      if (!users.has(user)) violated("a registered user cannot log in");
    });
  };
  return {
    async begin() {
      welcomed = [];
    },
    clients: [client, client, client],
  };
}

function archiver(hasBug) {
  let archive, acknowledged;
  const producer = (q, { isLoaded }) =>
    repeat(
      isLoaded,
      async () => {
        const event = newId();
        await q.log("audit").append(event);
        acknowledged.push(event);
      },
      200,
    );
  const consumer = (q, { isLoaded }) =>
    repeat(
      isLoaded,
      async () => {
        const log = q.log("audit");
        const entries = await log.read({ limit: 20 });
        if (entries.length === 0) return;
        await latency();
        for (const { value } of entries) archive.add(value);
        const last = hasBug ? await log.end() : entries.at(-1);
        await log.trim(last.index);
      },
      300,
    );
  return {
    async begin() {
      archive = new Set();
      acknowledged = [];
    },
    clients: [producer, consumer],
    invariants: [
      async (q) => {
        const kept = new Set([...(await readAll(q.log("audit"))), ...archive]);
        return acknowledged.every((id) => kept.has(id)) ? null : "an event is in neither the log nor the archive";
      },
    ],
  };
}

function ticketNumbers(hasBug) {
  let issued;
  const client = (q, { isLoaded }) => {
    let state = { last: 0, position: "" };
    const store = {
      open: () => state.position,
      apply(entries) {
        state.position = entries.at(-1).position;
        return entries.map(() => ++state.last);
      },
      save: () => new TextEncoder().encode(JSON.stringify(hasBug ? { position: state.position } : state)),
      async load(stream) {
        let text = "";
        for await (const chunk of stream) text += new TextDecoder().decode(chunk);
        state = { last: 0, ...JSON.parse(text) };
      },
    };
    return withReplica(q, "tickets", store, isLoaded, async (replica) => void issued.push(await replica.call(null)));
  };
  return {
    async begin() {
      issued = [];
    },
    clients: [client, client],
    invariants: [async () => (hasDuplicates(issued) ? "two tickets have the same number" : null)],
  };
}

export const LOG_BUGS = [
  { bug: "The snapshot of a store lacks one of its fields.", program: ticketNumbers, seed: 3 },
  {
    bug: "The writer takes the success of its last append as proof that the earlier ones succeeded.",
    program: meters,
    seed: 4,
  },
  { bug: "The store saves its data and its position in two separate commits.", program: sales, seed: 6 },
  { bug: "The server calls barrier only before its first read of the local replica.", program: signUps, seed: 6 },
  {
    bug: "The archiver trims to the end of the log instead of the last entry that it copied.",
    program: archiver,
    seed: 13,
  },
];
