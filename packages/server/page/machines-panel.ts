import { hasCode } from "@quorate/base";
import { showMachineValue } from "@quorate/io/tagged-json";
import { type MachineDescription, MachineReader } from "@quorate/sdk";
import type { Quorate } from "@quorate/sdk/browser";
import { Budget } from "./budget.ts";
import { byId, setChildren, setText } from "./dom.ts";
import type { ObservedCluster } from "./observed.ts";
import { type Extent, READ_TIMEOUT_MS, Reading } from "./reading.ts";
import { cutText } from "./show-value.ts";

/** Less than one piece of a download, so that a node keeps nothing for the page between two requests. */
const STATE_BYTES_MAX = 200_000;

/** Lists the machines that are not keyed, and shows the state of one, as `quorate machine read` prints it. */
export class MachinesPanel {
  readonly #reader: MachineReader;
  readonly #reading = new Reading("machines", (name) => this.#read(name));
  readonly #stateLength = new Budget({ perSecond: 10_000, burst: 100_000 });
  readonly #choice = byId<HTMLSelectElement>("machine");
  #machines: readonly MachineDescription[] = [];
  /** The versions that the nodes report, now and at the last listing. The list changes only with them. */
  #versions = "";
  #listedVersions: string | null = null;
  #stopped: readonly string[] = [];
  /** The machine that the panel shows, and whether its state is worth reading again. */
  #shown = { name: "", canChange: false, isStopped: false };

  constructor({ client }: Quorate) {
    this.#reader = new MachineReader(client, { timeoutMs: READ_TIMEOUT_MS });
  }

  refresh(cluster: ObservedCluster): void {
    const report = cluster.source?.report;
    this.#versions = `${report?.versions} ${report?.supportedVersions}`;
    this.#stopped = report?.stoppedMachines?.split("\n") ?? [];
    this.#reading.refresh(cluster, this.#choice.value);
  }

  async #read(name: string): Promise<Extent> {
    await this.#list();
    const description = this.#machines.find(({ machine }) => machine === name);
    if (description === undefined) return "whole";
    if (name !== this.#shown.name) this.#show(description, "", "");
    else if (!this.#shown.canChange && this.#shown.isStopped === this.#stopped.includes(name)) return "whole";
    else if (!this.#stateLength.isAvailable) return "partial";
    const canChange = await this.#readState(description);
    this.#shown = { ...this.#shown, canChange };
    return "whole";
  }

  async #list(): Promise<void> {
    const versions = this.#versions;
    if (versions === this.#listedVersions) return;
    this.#machines = (await this.#reader.list()).filter(({ kind }) => kind !== "keyed");
    this.#listedVersions = versions;
    const names = this.#machines.map(({ machine }) => machine);
    const chosen = this.#choice.value;
    setChildren(this.#choice, names, () => names.map((name) => new Option(name, name, false, name === chosen)));
    setText(byId("machines-count"), String(names.length));
    byId("machines-section").hidden = names.length === 0;
  }

  /** Returns false if the page cannot show the state. */
  async #readState(description: MachineDescription): Promise<boolean> {
    if (description.kind !== "reducer") {
      this.#show(description, "hand-written, so only its own code can read its state", "");
      return false;
    }
    const command = `quorate machine read ${description.machine}`;
    try {
      const { state, revision } = await this.#reader.readState(description, STATE_BYTES_MAX);
      const text = showMachineValue(state);
      this.#stateLength.spend(text.length);
      this.#show(description, `state at revision ${revision}`, cutText(text, command));
      return true;
    } catch (error) {
      if (!hasCode(error, "TOO_LARGE")) throw error;
      this.#show(description, `its state is too large for this page. Run: ${command}`, "");
      return false;
    }
  }

  #show({ machine, version, commands, queries }: MachineDescription, about: string, state: string): void {
    this.#shown = { name: machine, canChange: true, isStopped: this.#stopped.includes(machine) };
    const facts = [
      this.#shown.isStopped ? "stopped" : "",
      version === 0 ? "not in force yet" : `version ${version}`,
      commands.length === 0 ? "" : `commands: ${commands.join(", ")}`,
      queries.length === 0 ? "" : `queries: ${queries.join(", ")}`,
      about,
    ];
    setText(byId("machine-facts"), facts.filter((fact) => fact !== "").join(" · "));
    setText(byId("machine-state"), state);
  }
}
