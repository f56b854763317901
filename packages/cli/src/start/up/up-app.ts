/** Deploys an application to the cluster of `quorate up`, and again whenever one of its files is saved. */
import { type FSWatcher, watch } from "node:fs";
import { dirname, join, resolve } from "node:path";

import { bundleApp } from "@quorate/server";
import { connect } from "@quorate/server/connect";
import { deploy } from "../../applications/deploy.ts";
import { printError, printMessage } from "../../shared/output.ts";

/** Editors save a file in several steps. */
const SETTLE_MS = 50;
const SOURCE_FILE = /\.(?:[cm]?[jt]sx?|json)$/u;

/** Resolves after the first try. A mistake is printed, and leaves the last deploy in force. */
export async function deployOnSave(file: string, endpoints: readonly string[], json: boolean): Promise<void> {
  const watchers = new Map<string, FSWatcher>();
  /** Null while the application does not bundle: any file may then be the one that it lacks. */
  let sources: readonly string[] | null = null;
  let timer: NodeJS.Timeout | undefined;
  let deploying: Promise<void>;
  const noteChange = (path: string): void => {
    if (!(sources?.includes(path) ?? SOURCE_FILE.test(path))) return;
    clearTimeout(timer);
    timer = setTimeout(() => void (deploying = deploying.then(deployNow)), SETTLE_MS);
  };
  // A file that an editor replaces would end its own watch.
  const watchFolder = (folder: string): void => {
    if (watchers.has(folder)) return;
    const watcher = watch(folder, (_, name) => noteChange(join(folder, name ?? "")));
    watchers.set(
      folder,
      watcher.on("error", (error) => printMessage(`${folder} is no longer watched: ${error.message}`)),
    );
  };
  const deployNow = async (): Promise<void> => {
    const quorate = connect(endpoints);
    try {
      sources = null;
      watchFolder(dirname(resolve(file)));
      const bundle = await bundleApp(file);
      ({ sources } = bundle);
      for (const source of sources) watchFolder(dirname(source));
      // No other clients depend on a cluster for development.
      await deploy(quorate, bundle, { json, force: true, dryRun: false });
    } catch (error) {
      printError(error, json);
    }
    await quorate.close();
  };
  await (deploying = deployNow());
}
