import type { Mutant } from "../mutant.ts";

export const restoreMerges: readonly Mutant[] = [
  {
    id: "30",
    what: "A snapshot is merged into the existing store instead of replacing it, so deleted keys return.",
    patches: [
      {
        file: "packages/machine/src/compose/compose.ts",
        anchor:
          "    const machines = new ActiveMachines(definitions, new SessionTable(this.#table.limits), group, seed);\n",
        replacement: `    const machines = new ActiveMachines(definitions, new SessionTable(this.#table.limits), group, seed);
    Object.assign(machines, { live: this.#activeMachines });
`,
      },
      {
        file: "packages/machine/src/step/active-machines.ts",
        anchor: "const restore = beginRestore(definition, this, () => definition.restore(this, version));",
        replacement: `const { live } = this as { live?: ActiveMachines };
      const restore: ReturnType<typeof definition.restore> = beginRestore(definition, this, () => Reflect.apply(definition.restore, definition, [this, version, live?.find(name)?.machine]));`,
      },
      {
        file: "packages/kv/src/store-machine.ts",
        anchor: "restore: (context, version) => {",
        replacement: "restore: (context, version, ...live: readonly StoreMachine[]) => {",
      },
      {
        file: "packages/kv/src/store-machine.ts",
        anchor: "(store, history) => new StoreMachine(store, history, state, allLimits, context),",
        replacement: `(store, history) => {
          live[0]?.mergeInto(store);
          return new StoreMachine(store, history, state, allLimits, context);
        },`,
      },
      {
        file: "packages/kv/src/store-machine.ts",
        anchor: "  history(): StateHistory<Command> {",
        replacement: `  mergeInto(store: Store): void {
    this.#etcd.step.store.mergeInto(store);
  }

  history(): StateHistory<Command> {`,
      },
      {
        file: "packages/kv/src/machine/store.ts",
        anchor: "  countSessionKeys(session: number): number {",
        replacement: `  mergeInto(other: Store): void {
    for (const [key, { state }] of this.#ordered.entries(undefined, [])) if (other.find(key) === undefined) other.put(state);
  }

  countSessionKeys(session: number): number {`,
      },
    ],
    expects: ["D3", "E1", "J1"],
    revealedBy: "contention",
  },
];
