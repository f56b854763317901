/** Two-phase commit with presumed abort. Its invariant is one of liveness: no participant stays in doubt. */
import { setTimeout as sleep } from "node:timers/promises";

const PARTICIPANTS = ["x", "y"];

function twoPhaseCommit(bug) {
  let outcomes, doubts;

  async function coordinator({ net, disk, isLoaded }) {
    const committed = new Set(await disk.read());
    const open = new Map();
    const tell = (type, id) => PARTICIPANTS.forEach((to) => net.send(to, { type, id }));
    net.listen(async ({ type, id }, from) => {
      if (type === "ask" && (!open.has(id) || bug === "presumes abort while it still collects votes"))
        return net.send(from, { type: committed.has(id) ? "commit" : "abort", id });
      const votes = open.get(id);
      if (type !== "yes" || votes === undefined || votes.has(from) || votes.add(from).size < PARTICIPANTS.length)
        return;
      const written = disk.append(id);
      if (bug !== "announces before the sync") await written;
      committed.add(id);
      open.delete(id);
      tell("commit", id);
    });
    while (isLoaded()) {
      const id = crypto.randomUUID().slice(0, 8);
      open.set(id, new Set());
      tell("prepare", id);
      await sleep(200);
      if (open.get(id)?.size < PARTICIPANTS.length && open.delete(id)) tell("abort", id);
    }
  }

  async function participant({ name, net, disk, violated }) {
    const inDoubt = new Set();
    for (const { type, id } of await disk.read()) inDoubt[type === "prepare" ? "add" : "delete"](id);
    const asked = new Set(bug === "does not ask after a restart" ? [] : inDoubt);
    doubts[name] = inDoubt;
    net.listen(async ({ type, id }, from) => {
      if (type === "prepare") {
        inDoubt.add(id);
        asked.add(id);
        await disk.append({ type, id });
        return net.send(from, { type: "yes", id });
      }
      if (!inDoubt.delete(id)) return;
      if ((outcomes[id] ??= type) !== type) violated(`"${id}" is both committed and aborted`);
      await disk.append({ type, id });
    });
    setInterval(() => {
      for (const id of inDoubt) if (asked.has(id)) net.send("coordinator", { type: "ask", id });
    }, 500);
  }

  return {
    processes: { coordinator, x: participant, y: participant },
    begin: () => void ([outcomes, doubts] = [{}, {}]),
    invariants: PARTICIPANTS.map(
      (name) => async () => (doubts[name].size === 0 ? null : `${name} is in doubt about "${[...doubts[name]][0]}"`),
    ),
  };
}

export const TWO_PHASE_COMMIT = {
  program: twoPhaseCommit,
  bugs: {
    "announces before the sync": 93,
    "presumes abort while it still collects votes": 6,
    "does not ask after a restart": 4,
  },
};
