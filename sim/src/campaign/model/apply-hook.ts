import type { MachineDefinition, Shape, StateMachine } from "@quorate/machine";

/** Runs in place of a machine's `apply`. */
type ApplyHook = (command: unknown, apply: (command: unknown) => unknown) => unknown;

let nextHook: ApplyHook | null = null;

/** Sets the hook for the next `apply` of a keyed machine. Call it right before a replica applies a batch. */
export function hookNextApply(hook: ApplyHook | null): void {
  nextHook = hook;
}

/** Returns a keyed machine whose `apply` faults can change. Other machines stay as they are. */
export function withApplyHook(definition: MachineDefinition<Shape>): MachineDefinition<Shape> {
  if (definition.positions === undefined) return definition;
  const wrap = (machine: StateMachine<Shape>): StateMachine<Shape> => {
    const apply = machine.apply.bind(machine);
    machine.apply = (command, at) => {
      const hook = nextHook;
      nextHook = null;
      return hook === null ? apply(command, at) : hook(command, (changed) => apply(changed, at));
    };
    return machine;
  };
  const restore: MachineDefinition<Shape>["restore"] = (context, version) => {
    const reader = definition.restore(context, version);
    return { push: (chunk) => reader.push(chunk), end: () => wrap(reader.end()) };
  };
  return Object.create(definition, { restore: { value: restore } }) as MachineDefinition<Shape>;
}
