import type { ServerFrame } from "@quorate/client";
import { SESSION_MACHINE, sessionCommands } from "@quorate/machine";
import { CloseCode, dialOver, type Socket } from "@quorate/net";
import { MAIN_GROUP } from "@quorate/ranges";
import type { VirtualCluster } from "../../world/virtual-cluster.ts";
import type { VirtualNode } from "../../world/virtual-node.ts";
import { MachineClocks } from "../../world/machine-clocks.ts";
import { Process } from "../../world/process.ts";

/**
 * Acts as a client of the first release: closes its connection at a frame that it does not know, connects again, and
 * tries to open a session under one number after the other. Returns the codes of the answers.
 */
export async function connectAsOldClient({ world }: VirtualCluster, { endpoint }: VirtualNode): Promise<string[]> {
  const process = new Process(world.time, new MachineClocks(world.time, 1, 0));
  const open = world.createSocketOpener({ address: world.nextAddress(), sockets: new Set() }, process);
  let socket: Socket;
  const dial = dialOver({ clock: process.clock, cluster: "", openSocket: (...args) => (socket = open(...args)) });
  await new Promise((closed) => {
    const received = (): void => socket.close(CloseCode.badFrame, "tag 7 is not known here");
    dial(endpoint, { opened: () => undefined, received, closed });
  });
  await world.sleep(10);
  const codes: string[] = [];
  await new Promise<unknown>((closed) => {
    const command = sessionCommands.encodeOpen({ ttlMs: 1_000 });
    const openSession = (): void => {
      const [id, route] = [codes.length + 1, { group: MAIN_GROUP, passOn: false }];
      const request = { session: 0, number: 100 + id, releasedTo: 0 };
      connection.send({ kind: "call", id, ...route, ...request, machine: SESSION_MACHINE, command });
    };
    const received = (frame: ServerFrame): void => {
      codes.push(frame.kind === "error" ? frame.code : frame.kind);
      if (codes.length === 1) openSession();
      else closed(null);
    };
    const connection = dial(endpoint, { opened: openSession, received, closed });
  });
  process.end();
  return codes;
}
