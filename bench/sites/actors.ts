import { fork } from "node:child_process";
import { once } from "node:events";
import { actor, connect } from "quorate";
import { keyedValues } from "../keyed-values.ts";
import { atMost, type Figure, type FigureOptions } from "./figure.ts";
import { LIMIT, LocalSites, medianMs } from "./local-sites.ts";

const SESSION_TTL_MS = 3_000;

/** Callers need only the name. The result is the process id of the worker. */
const counter = actor({ name: "counter", initial: 0, handle: (count: number, _message: null) => [count, 0] });

/** Compares an actor with a room, and kills its worker. With an RTT of 0, all nodes are in one site. */
export async function measureActors({ folder, groups, rttMs, calls }: FigureOptions): Promise<readonly Figure[]> {
  const sites = rttMs === 0 ? "here=3" : "east,west,north";
  await using cluster = await LocalSites.start({ folder, groups, sites, rtt: rttMs, args: ["--actors"] });
  const { endpoints } = cluster.processes;
  const file = new URL("actor-worker.mjs", import.meta.url);
  const workers = [1, 2].map(() => fork(file, [endpoints.join(","), `${SESSION_TTL_MS}`]));
  try {
    await Promise.all(
      workers.map((worker) => once(worker, "message", { signal: AbortSignal.timeout(LIMIT.timeoutMs) })),
    );
    await using quorate = connect(endpoints);
    const callActor = (): Promise<number> => quorate.actor(counter).at("key").call(null, LIMIT);
    const callRoom = (): Promise<unknown> => quorate.keyed(keyedValues).at("key").call("value", LIMIT);
    // Local calls are so short that V8 must compile their code first.
    const count = rttMs === 0 ? 50 * calls : calls;
    for (const call of [callActor, callRoom]) await medianMs(rttMs === 0 ? count : 1, call);
    const ratio = (await medianMs(count, callActor)) / (await medianMs(count, callRoom));
    const owner = await callActor();
    workers.find(({ pid }) => pid === owner)!.kill("SIGKILL");
    const takeoverMs = await medianMs(1, callActor);
    return [
      atMost("actors: a call that saves, in calls to a room", rttMs, ratio, 1.5),
      atMost(
        `actors: takeover with sessions of ${SESSION_TTL_MS} ms, in ms`,
        rttMs,
        takeoverMs,
        SESSION_TTL_MS + 2_000,
      ),
    ];
  } finally {
    for (const worker of workers) worker.kill();
  }
}
