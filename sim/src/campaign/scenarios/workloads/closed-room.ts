/** A room that refuses for the whole run, and rooms that send it as much as they may. */
import { callEffects } from "@quorate/cluster";
import { QuorateError } from "@quorate/machine";
import { FIRST_KEYED_GROUP } from "@quorate/ranges";
import { PATIENT } from "../../../world/facts/patience.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import type { ScenarioRun } from "../scenario.ts";
import { type RelayCommand, relays } from "./relays.ts";

const CLOSED = "closed";

/** Fills the backlog of the closed room in the group of `neighbour`. Returns the number of its effects. */
export async function floodClosedRoom(client: VirtualClient, neighbour: string): Promise<number> {
  const rooms = client.keyed(relays);
  await rooms.at(CLOSED).call({ kind: "shut", forMs: Number.MAX_SAFE_INTEGER });
  const { group } = await rooms.at(neighbour).location();
  for (let [index, count] = [0, 0]; ; index++) {
    const key = `flood ${index}`;
    if ((await rooms.at(key).location()).group !== group) continue;
    if (!(await hasSpaceFor(client, key, { kind: "exchange", to: CLOSED, fan: [1_000] }))) return count;
    count += 1_000;
  }
}

/** Checks that the senders of the flood can send to another room, and that one command for each group clears it. */
export async function checkClosedRoom(
  run: ScenarioRun,
  client: VirtualClient,
  groups: number,
  count: number,
): Promise<void> {
  for (let index = 0; index < 10; index++) {
    if (!(await hasSpaceFor(client, `flood ${index}`, { kind: "exchange", to: "open", fan: [1] })))
      run.fail("Q4", `flood ${index} cannot send to an open room while ${count} effects wait for a closed one`);
  }
  let dropped = 0;
  for (let group = FIRST_KEYED_GROUP; group < FIRST_KEYED_GROUP + groups; group++) {
    const pattern = [null, null, relays.name, CLOSED] as const;
    dropped += Number(await callEffects(client, group, { kind: "drop-all", pattern }, PATIENT));
  }
  // A sender that has moved adds a barrier.
  if (dropped < count || dropped > 1.01 * count)
    run.fail("Q4", `${dropped} of the ${count} effects for the closed room were dropped`);
  run.hit("target refused for long");
}

async function hasSpaceFor(client: VirtualClient, key: string, command: RelayCommand): Promise<boolean> {
  try {
    await client.keyed(relays).at(key).call(command, PATIENT);
    return true;
  } catch (error) {
    if (error instanceof QuorateError && error.reason === "backlog-full") return false;
    throw error;
  }
}
