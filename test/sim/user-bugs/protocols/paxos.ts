/** Single-decree Paxos, and its classic mistakes. */
import { setTimeout as sleep } from "node:timers/promises";

const ACCEPTORS = ["a", "b", "c"];

function paxos(bug) {
  let decided;

  async function acceptor({ net, disk }) {
    const state = (await disk.read()).at(-1) ?? { promised: 0, vote: null };
    net.listen(async ({ type, ballot, value }, from) => {
      if (ballot < state.promised) return;
      if (type === "prepare" || bug !== "does not raise its promise at a vote") state.promised = ballot;
      if (type === "accept") state.vote = { ballot, value };
      const reply = type === "prepare" ? { type: "promise", ballot, vote: state.vote } : { type: "accepted", ballot };
      if (type === "prepare" && bug === "does not store its promise") return net.send(from, reply);
      const written = disk.append(state);
      if (bug !== "replies before the sync") await written;
      net.send(from, reply);
    });
  }

  async function proposer({ name, number, net, disk, violated }) {
    const first = name === "p" ? 1 : 2;
    let ballot = (await disk.read()).at(-1) ?? first;
    let round = null;
    if (bug === "reuses a ballot after a restart") ballot = first;
    const isQuorum = (senders) => (bug === "counts a duplicate" ? senders.length : new Set(senders).size) >= 2;
    net.listen(({ type, ballot: its, vote }, from) => {
      if (round === null || (its !== ballot && !(type === "promise" && bug === "counts an old promise"))) return;
      if (type === "promise" && !isQuorum(round.promised)) {
        round.promised.push(from);
        if (vote !== null && (vote.ballot > round.highest || bug === "takes the last vote, not the highest"))
          [round.highest, round.value] = [vote.ballot, vote.value];
        if (isQuorum(round.promised))
          for (const to of ACCEPTORS) net.send(to, { type: "accept", ballot, value: round.value });
      } else if (type === "accepted" && round.accepted.push(from) && isQuorum(round.accepted)) {
        const other = [...decided.values()].find((value) => value !== round.value);
        if (other !== undefined) violated(`both "${other}" and "${round.value}" are chosen`);
        decided.set(name, round.value);
      }
    });
    do {
      round = null;
      await disk.append((ballot += 2));
      round = { value: `value ${number}`, highest: 0, promised: [], accepted: [] };
      for (const to of ACCEPTORS) net.send(to, { type: "prepare", ballot });
      await sleep(50 + 100 * Math.random());
    } while (!decided.has(name));
  }

  return {
    processes: { a: acceptor, b: acceptor, c: acceptor, p: proposer, q: proposer },
    begin: () => void (decided = new Map()),
  };
}

export const PAXOS = {
  program: paxos,
  bugs: {
    "does not store its promise": 166,
    "does not raise its promise at a vote": 834,
    "replies before the sync": 166,
    "reuses a ballot after a restart": 373,
    "counts a duplicate": 106,
    "counts an old promise": 101,
    "takes the last vote, not the highest": 109,
  },
};
