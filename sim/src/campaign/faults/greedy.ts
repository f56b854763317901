import { QuorateError } from "@quorate/base";
import { kv } from "@quorate/kv";
import { createClientOpener } from "../../world/sockets.ts";
import type { SimulatedClient } from "../model/simulated-client.ts";
import type { ModelCluster } from "../model/model-cluster.ts";
import { describeDuration, DO_NOTHING } from "../../faults/strike.ts";
import type { ModelFault } from "./model-fault.ts";

/** Event handlers that do nothing, for sockets whose client ignores all events. */
const NO_HANDLERS = {
  opened: DO_NOTHING,
  message: DO_NOTHING,
  alive: DO_NOTHING,
  drained: DO_NOTHING,
  closed: DO_NOTHING,
} as const;

/**
 * Checks the outcome of a call that no client program awaits. The call may fail, but only with a
 * `QuorateError`.
 */
function checkOutcome(cluster: ModelCluster, client: SimulatedClient, what: string, call: Promise<unknown>): void {
  call.catch((error: unknown) => {
    if (!(error instanceof QuorateError))
      cluster.report("X1", error instanceof Error ? String(error.stack) : String(error));
    else cluster.failed(client, error, what);
  });
}

/** Makes a client send many calls at the same time. */
export const clientBurst: ModelFault = {
  strike: ({ cluster, client, fault: { randomBits } }) => {
    client.process.enter(() => {
      const store = kv(client.caller);
      for (let count = 0; count < callCount(randomBits); count++) {
        checkOutcome(
          cluster,
          client,
          "one of many puts",
          store.put(`many-${count % 3}`, `burst ${randomBits} ${count}`),
        );
      }
    });
    return DO_NOTHING;
  },
  describe: ({ client }, { randomBits }) => `${client} makes ${callCount(randomBits)} calls at once`,
};

function callCount(randomBits: number): number {
  return 20 + (randomBits % 100);
}

/** Makes a client open many watches and read only every other one. */
export const clientWatches: ModelFault = {
  strike: ({ cluster, client, fault: { randomBits } }) => {
    const abort = new AbortController();
    client.process.enter(() => {
      for (let count = 0; count < watchCount(randomBits); count++) {
        const watch = kv(client.caller).watch({ prefix: "" }, { timeoutMs: 0, signal: abort.signal });
        const read = async (): Promise<void> => {
          await watch.started();
          if (count % 2 === 0) for await (const _event of watch);
        };
        checkOutcome(cluster, client, "one of many watches", read());
      }
    });
    return () => client.process.enter(() => abort.abort());
  },
  describe: ({ client }, fault) =>
    `${client} opens ${watchCount(fault.randomBits)} watches, and reads only every other one ${describeDuration(fault)}`,
};

function watchCount(randomBits: number): number {
  return 5 + (randomBits % 20);
}

/** Makes a client request many large replies without waiting for them. */
export const requestLargeReplies: ModelFault = {
  coverageEvent: "large replies requested without waiting",
  strike: ({ cluster, client, fault: { randomBits } }) => {
    client.process.enter(() => {
      const store = kv(client.caller);
      for (let count = 0; count < 8; count++) {
        const value = "#".repeat(1000 + ((randomBits >>> 4) % 2000));
        checkOutcome(cluster, client, "a large put", store.put(`many-large-${count}`, value, { ttlMs: 2000 }));
      }
      for (let count = 0; count < 1 + (randomBits % 16); count++) {
        checkOutcome(cluster, client, "a large range", store.range({ prefix: "" }));
      }
      checkOutcome(cluster, client, "a large delete", store.deleteRange({ prefix: "many-" }, { previous: true }));
    });
    return DO_NOTHING;
  },
  describe: ({ client }) => `${client} requests large replies without waiting for them`,
};

/** Opens connections that send nothing, or invalid data. */
export const strangerConnections: ModelFault = {
  coverageEvent: "connections of strangers opened",
  strike: ({ cluster, client, node, fault: { randomBits } }) => {
    const openSocket = createClientOpener(cluster.world, client);
    client.process.enter(() => {
      for (let count = 0; count < 1 + (randomBits % 12); count++) {
        const socket = openSocket(`${node.endpoint}/client`, {
          ...NO_HANDLERS,
          opened: () => {
            if (sendsInvalidData(randomBits)) socket.send(Uint8Array.of(0x82, 1, randomBits % 256, count));
          },
        });
      }
    });
    return DO_NOTHING;
  },
  describe: ({ client, node }, { randomBits }) =>
    `${client} opens connections to ${node} that send ${sendsInvalidData(randomBits) ? "invalid data" : "nothing"}`,
};

function sendsInvalidData(randomBits: number): boolean {
  return (randomBits >>> 8) % 2 === 0;
}
