import { keyed, type KeyedMachineDefinition } from "@quorate/keyed";
import { fromReducer } from "@quorate/machine";
import { eventually, PATIENT } from "../../../world/facts/patience.ts";
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { ScenarioRun } from "../scenario.ts";
import { drawNames, roomTarget, succeeds, type Workload } from "./workload.ts";

interface Visitors {
  /** Each session that the room has ever seen. `moved` means that a move has ended it. */
  readonly sessions: ReadonlyMap<number, readonly [client: string, state: "present" | "moved" | "ended"]>;
  readonly problem: string;
}

function defineRooms(name: string, endsSessionsOnMove: boolean): KeyedMachineDefinition<Visitors, string, null> {
  const reducer = fromReducer<Visitors, string, null>({
    name,
    version: 1,
    initial: { sessions: new Map(), problem: "" },
    apply({ sessions, problem }, client, { session }) {
      // A transaction changes the state, so that its commit could undo the end of a session.
      if (session === 0) return [{ sessions, problem }, null];
      const [owner, state] = sessions.get(session) ?? [client, "present"];
      const found =
        owner !== client || state === "ended" ? `${client} has session ${session} of ${owner}, ${state}` : "";
      return [{ sessions: new Map(sessions).set(session, [client, "present"]), problem: problem || found }, null];
    },
    sessionEnded({ sessions, problem }, session, { isMove = false }) {
      const [owner, state] = sessions.get(session) ?? ["nobody", "unknown"];
      const isWrong = state !== "present" || (isMove && !endsSessionsOnMove);
      return {
        sessions: new Map(sessions).set(session, [owner, isMove ? "moved" : "ended"]),
        problem: problem || (isWrong ? `session ${session} of ${owner}, ${state}, ends (isMove: ${isMove})` : ""),
      };
    },
  });
  return keyed(reducer, { endsSessionsOnMove });
}

/** The rooms of the first machine stay while they have sessions. Those of the second one end them. */
export const visited: readonly KeyedMachineDefinition<Visitors, string, null>[] = [
  defineRooms("chats", false),
  defineRooms("lobbies", true),
];

/** Clients join rooms. Some stay for a moment only, so that their rooms can move. */
export function createVisits(run: ScenarioRun, cluster: VirtualCluster): Workload {
  const names = drawNames(run.random("visits"), 2);
  const rooms = visited.flatMap((machine) => names.map((name) => ({ machine, name })));
  return {
    targets: rooms.map(({ machine, name }) => roomTarget(machine.name, name)),
    async stageMoves(_, move) {
      const guest = cluster.connect();
      await guest.keyed(visited[1]!).at(names[0]!).call(guest.owner, PATIENT);
      await move(roomTarget(visited[1]!.name, names[0]!));
      await guest.close();
    },
    async step(client, random, options) {
      const { machine, name } = random.pick(rooms);
      const kind = random.pick(["transaction", "transaction", "guest", machine === visited[0] ? "guest" : "regular"]);
      const caller = kind === "guest" ? cluster.connect({ sessionTtlMs: 600 }) : client;
      const room = caller.keyed(machine).at(name);
      const other = caller.keyed(machine).at(random.pick(names));
      const hasSucceeded = await succeeds(() =>
        kind === "transaction"
          ? caller.atomic().call(room, "").call(other, "").commit(options)
          : room.call(caller.owner, options),
      );
      if (caller === client) return hasSucceeded;
      await run.world.sleep(random.below(50));
      if (random.below(8) === 0) caller.process.end();
      else await caller.close();
      return hasSucceeded;
    },
    verify: (client) =>
      eventually(run.world, "R5", async () => {
        for (const { machine, name } of rooms) {
          const { sessions, problem } = await client.keyed(machine).at(name).read(null, PATIENT);
          if (problem !== "") run.fail("R5", `room ${name} of ${machine.name}: ${problem}`);
          const states = [...sessions.values()].map(([, state]) => state);
          if (states.includes("moved")) run.hit("session ended by a move");
          if (states.includes("present")) return `room ${name} of ${machine.name} has ${JSON.stringify([...sessions])}`;
        }
        return "";
      }),
  };
}
