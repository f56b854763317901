/**
 * Gives each life of a run the files of its host.
 *
 * `begin` and the invariants share one host. Each other host starts with a copy of what `begin` has written there.
 */
import { Random } from "../../world/facts/random.ts";
import type { MachineClocks } from "../../world/machine-clocks.ts";
import type { ClientMachine } from "../../world/virtual-world.ts";
import type { StepCounter } from "./steps.ts";
import type { Mix } from "../faults/mix.ts";
import type { Stage } from "../faults/stage.ts";
import type { FileSettings } from "../files/settings.ts";
import { Volume } from "../files/volume.ts";
import type { AnyOptions } from "../options.ts";
import { findDistantCallSite } from "../platform/call-site.ts";
import { findContext, type Identity } from "../platform/context.ts";
import { showStep } from "../platform/files/names.ts";
import { checkFolders, resolveFolder } from "../platform/files/shared-folders.ts";

/** The time of a system call that the page cache serves, on a thread that runs at once. */
const FASTEST_MS = 0.01;

export class HostFiles {
  readonly #options: AnyOptions;
  readonly #mix: Mix;
  readonly #findStage: () => Stage;
  /** By the name of a process's host, or the index of a client. */
  readonly #volumes = new Map<string | number, Volume>();
  readonly #ofTest: Volume;
  /** Of the first life on each host that has several processes. */
  readonly #clocks = new Map<string, MachineClocks>();

  constructor(options: AnyOptions, mix: Mix, findStage: () => Stage) {
    this.#options = options;
    this.#mix = mix;
    this.#findStage = findStage;
    this.#ofTest = new Volume(0, () => this.#nowMs());
    findContext()!.run.volumes.sharedFolders = (options.sharedFolders ?? []).map(resolveFolder);
  }

  hostOf(processName: string): string {
    return this.#options.processes![processName]!.host ?? processName;
  }

  /** Call this after `begin`. The host of a database exists before that, and other processes may share it. */
  copyInitialFiles(): void {
    for (const volume of this.#volumes.values()) volume.copyFrom(this.#ofTest);
  }

  /** Call this after `begin`, which may create the folders. */
  checkSharedFolders(): void {
    const { sharedFolders, processes = {} } = this.#options;
    checkFolders("sharedFolders", sharedFolders);
    for (const [name, main] of Object.entries(processes))
      checkFolders(`sharedFolders of the process "${name}"`, main.sharedFolders);
  }

  /** @param counter - null for `begin` and the invariants, which have no identity either. */
  attach(name: string, machine: ClientMachine, counter: StepCounter | null, identity?: Identity): FileSettings {
    const { clients = [], processes = {}, sharedFolders = [] } = this.#options;
    const common = { name, after: machine.process.clock.after };
    if (counter === null) {
      const all = [...sharedFolders, ...Object.values(processes).flatMap((main) => main.sharedFolders ?? [])];
      // What `begin` does in shared folders depends on what earlier runs have left there, so it must take no virtual time.
      const timeless = { drawDelays: null, tell: null };
      return { ...common, ...timeless, role: "test", volume: this.#ofTest, sharedFolders: all.map(resolveFolder) };
    }
    const main = counter.client < clients.length ? undefined : processes[name];
    const volume = this.#volumeOf(main === undefined ? counter.client : this.hostOf(name), identity!.host);
    if (main !== undefined) this.#shareWallClock(name, machine.process.clocks);
    volume.pids.add(identity!.pid);
    machine.process.whenEnded(() => volume.pids.delete(identity!.pid));
    const { traffic } = this.#findStage().story;
    return {
      ...common,
      role: main?.isEntry === true ? "entry" : "function",
      volume,
      sharedFolders: [...sharedFolders, ...(main?.sharedFolders ?? [])].map(resolveFolder),
      drawDelays: (site) => this.#drawDelays(counter, site),
      tell:
        traffic &&
        ((step, isOvertaken) =>
          traffic.usedFile(name, showStep(step), findDistantCallSite().line, step.bytes, isOvertaken)),
    };
  }

  /** The dates of files would show a skew between the processes of one host, which no real host has. */
  #shareWallClock(name: string, clocks: MachineClocks): void {
    const host = this.hostOf(name);
    if (!Object.keys(this.#options.processes!).some((other) => other !== name && this.hostOf(other) === host)) return;
    const first = this.#clocks.get(host);
    if (first === undefined) this.#clocks.set(host, clocks);
    else clocks.shareWallClock(first);
  }

  #volumeOf(key: string | number, host: number): Volume {
    return this.#volumes.getOrInsertComputed(key, () => new Volume(host, () => this.#nowMs(), this.#ofTest));
  }

  /** Most delays are short and a few are a hundred times longer, so that a chain of calls can overtake a single one. */
  #drawDelays(counter: StepCounter, site: string): () => number {
    const stage = this.#findStage();
    const { client, count } = counter.nextAt(`delays of ${site}`);
    const random = new Random(stage.plan.seed, `${client} ${count} ${site}`);
    const slowestMs = stage.isLoaded() ? this.#mix.diskMs : 1;
    return () => FASTEST_MS * (slowestMs / FASTEST_MS) ** (random.fraction() ** 3);
  }

  #nowMs(): number {
    return this.#findStage().cluster.time.nowMs;
  }
}
