/** The faults that the user's code causes itself. They have the same effects as the aimed ones. */
import { argument, QuorateError } from "@quorate/base";
import { showTimeSpan } from "../../world/facts/show-time-span.ts";
import type { VirtualNode } from "../../world/virtual-node.ts";
import type { ClientMachine } from "../../world/virtual-world.ts";
import type { ProcessFaults, ScriptedFaults } from "../client-tools.ts";
import { findCallSite } from "../platform/call-site.ts";
import { haltIfDead } from "../platform/death.ts";
import { ClientFaults } from "./client-faults.ts";
import type { HostFaults } from "./host-faults.ts";
import type { Stage } from "./stage.ts";

const DURATION = argument.wholeNumber(0, 120_000);
const DEFAULT_MS = 1_000;

/** Returns `ClientTools.faults`. */
export function scriptedFaults(stage: Stage, client: ClientMachine, findHosts: () => HostFaults): ScriptedFaults {
  const { cluster } = stage;
  const here = (): ClientFaults => new ClientFaults(stage, client, "", findCallSite().line, "scripted");
  const nextTurn = (): Promise<void> => new Promise((resolve) => void client.process.clock.after(0, resolve));
  const find = async (node: number | "leader"): Promise<VirtualNode> =>
    node === "leader" ? cluster.leader() : cluster.node(node);
  const faults: ScriptedFaults = {
    pause(ms) {
      here().pause(ms);
      return nextTurn();
    },
    crash() {
      if (client.replace === undefined)
        throw new TypeError("faults.crash: only a client can crash, not begin or an invariant.");
      here().kill();
      return nextTurn();
    },
    disconnect: (ms) => here().disconnect(ms),
    loseReply() {
      if (cluster.nodes.length === 0)
        throw new TypeError("faults.loseReply needs Quorate, but this simulation has nodes: 0.");
      here().lose("reply");
    },
    kill: async (node, ms = DEFAULT_MS) => here().killNode(await find(node), ms),
    cutOff: async (node, ms = DEFAULT_MS) => here().cutOffNode(await find(node), ms),
    skipTime: (ms) => here().skipTime(ms),
    process: (name) => processFaults(stage, findHosts(), name),
  };
  const ofNode = {
    node:
      cluster.nodes.length === 0
        ? () => "a node of Quorate, but this simulation has nodes: 0"
        : argument.anyOf(argument.oneOf("leader"), argument.wholeNumber(1, cluster.nodes.length)),
    ms: argument.optional(DURATION),
  };
  const signatures = {
    pause: { ms: DURATION },
    crash: null,
    disconnect: { ms: DURATION },
    loseReply: null,
    kill: ofNode,
    cutOff: ofNode,
    skipTime: { ms: argument.wholeNumber(0) },
    process: { name: (value: unknown) => oneProcessOf(findHosts().names)(value) },
  };
  return argument.withCheckedArguments("faults", faults, signatures, "throws");
}

function oneProcessOf(names: readonly string[]): argument.ArgumentRule {
  return names.length === 0
    ? () => "the name of a process, but the option processes has no such one"
    : argument.oneOf(...names);
}

function findStarted(hosts: HostFaults, name: string): ClientMachine {
  const machine = hosts.findMachine(name);
  if (machine !== null) return machine;
  const message = `faults.process: "${name}" starts only after begin. Cause its faults in a client, or in a main function.`;
  throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
}

/** Each fault hits the life that the process has at that time. */
function processFaults(stage: Stage, hosts: HostFaults, name: string): ProcessFaults {
  const hit = (strike: (faults: ClientFaults) => void): void => {
    const machine = findStarted(hosts, name);
    const { line } = findCallSite();
    if (machine.process.isAlive) strike(new ClientFaults(stage, machine, "", line, "scripted"));
    else stage.story.add("note", name, "is down already, so a scripted fault does not strike", line).isNotable = true;
  };
  const faults: ProcessFaults = {
    kill: (ms = DEFAULT_MS) => hit((faults) => faults.kill(ms)),
    pause: (ms) => hit((faults) => faults.pause(ms)),
    cutFrom(other, ms = DEFAULT_MS) {
      for (const each of [name, other]) findStarted(hosts, each);
      const text = `is cut off from ${other} for ${showTimeSpan(ms)}`;
      hosts.partition(
        [
          [name, other],
          [other, name],
        ],
        ms,
        false,
        "scripted",
      );
      stage.ledger.record({ cause: "scripted", kind: "isolate", target: name, text, line: findCallSite().line });
    },
  };
  const other = oneProcessOf(hosts.names.filter((each) => each !== name));
  const signatures = {
    kill: { ms: argument.optional(DURATION) },
    pause: { ms: DURATION },
    cutFrom: { other, ms: argument.optional(DURATION) },
  };
  const checked = argument.withCheckedArguments(`faults.process("${name}")`, faults, signatures, "throws");
  const kill: ProcessFaults["kill"] = (...values) => {
    checked.kill(...values);
    // The caller may be that process.
    haltIfDead(kill);
  };
  return { ...checked, kill };
}
