import { connect, type HeldLock, type Quorate } from "@quorate/sdk/browser";
import { AppPanel } from "./app-panel.ts";
import { byId, element, setChildren, setText } from "./dom.ts";
import { showData } from "./data-panels.ts";
import { GroupsPanel } from "./groups-panel.ts";
import { NodesPanel } from "./nodes-panel.ts";
import { ObservedCluster, readNode } from "./observed.ts";
import { Plot } from "./plot.ts";
import { RangesPanel } from "./ranges-panel.ts";
import { Rates } from "./rates.ts";
import { RecordsPanel } from "./records-panel.ts";
import { RoomsPanel } from "./rooms-panel.ts";
import { SiteReader } from "./site-reader.ts";
import { SitesPanel } from "./sites-panel.ts";
import { judgeSites } from "./sites-verdict.ts";
import { judge } from "./verdict.ts";

/** Milliseconds between two updates of the page. */
const UPDATE_MS = 250;
/** The plots get one value after this many updates. */
const UPDATES_PER_VALUE = 4;
/** Milliseconds between two writes while the button "Write all the time" is pressed. */
const TRAFFIC_MS = 40;
/** Milliseconds between two attempts to reach the node that served the page. */
const RETRY_MS = 1_000;
/** Key under which the tab's session storage has the access token. */
const TOKEN_KEY = "quorate-token";

const nodeEndpoint = `${location.protocol === "https:" ? "wss" : "ws"}://${location.host}`;

/**
 * Runs `work`. If it fails, the page shows the error until a later call of this function succeeds.
 */
async function attempt(work: () => Promise<unknown>): Promise<void> {
  try {
    await work();
    setText(byId("notice"), "");
  } catch (error) {
    setText(byId("notice"), messageOf(error));
  }
}

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message.trim() : String(error);
}

/** Asks the visitor for an access token, and stores it until the tab is closed. */
function askToken(): Promise<string> {
  const dialog = byId<HTMLDialogElement>("ask");
  dialog.showModal();
  return new Promise((resolve) => {
    dialog.addEventListener(
      "close",
      () => {
        const token = new FormData(dialog.querySelector("form")!).get("token") as string;
        sessionStorage.setItem(TOKEN_KEY, token);
        resolve(token);
      },
      { once: true },
    );
  });
}

/**
 * Connects to the node that served this page, with the stored access token. If the node refuses the
 * token, asks the visitor for another one. If the node does not answer, tries again.
 */
async function connectToNode(): Promise<{ readonly quorate: Quorate; readonly cluster: ObservedCluster }> {
  for (let token = sessionStorage.getItem(TOKEN_KEY) ?? ""; ;) {
    try {
      const first = await readNode(nodeEndpoint, token);
      if (first !== null) {
        const quorate = connect({ endpoints: [nodeEndpoint], ...(token === "" ? {} : { token }) });
        return { quorate, cluster: new ObservedCluster(nodeEndpoint, token, first) };
      }
    } catch (error) {
      setText(byId("advice"), `This node does not answer: ${messageOf(error)}. Trying again …`);
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
      continue;
    }
    if (token !== "") setText(byId("ask-why"), "The nodes refused that token. It must be an administrator’s.");
    token = await askToken();
  }
}

function showVerdict(cluster: ObservedCluster): void {
  const { mood, sentence, advice, problems } = judgeSites(judge(cluster), cluster, siteReader.status);
  byId("verdict").parentElement!.dataset["mood"] = mood;
  setText(byId("verdict"), sentence);
  setText(byId("advice"), advice);
  setChildren(byId("problems"), problems, () => problems.map((problem) => element("li", {}, problem)));
}

/** Performs an action on a site or link. A failover that is refused needs the visitor's consent. */
async function controlSite(cluster: ObservedCluster, action: string, target: string): Promise<void> {
  try {
    await cluster.control(action, target);
  } catch (error) {
    if (action !== "fail-over") throw error;
    if (confirm(`${messageOf(error)}\n\nFail over anyway?`)) await cluster.control("force-fail-over", target);
  }
}

/** Adds event listeners to the forms for keys and locks, and to the button "Write all the time". */
function enableControls(quorate: Quorate): void {
  byId("write").addEventListener("submit", (event) => {
    event.preventDefault();
    const form = new FormData(event.target as HTMLFormElement);
    void attempt(() => quorate.kv.put(form.get("key") as string, form.get("value") as string));
  });

  let held: HeldLock | null = null;
  const lockForm = byId<HTMLFormElement>("take");
  const button = lockForm.querySelector("button")!;
  lockForm.addEventListener("submit", (event) => {
    event.preventDefault();
    const name = new FormData(lockForm).get("name") as string;
    void attempt(async () => {
      button.disabled = true;
      setText(button, "Waiting …");
      try {
        if (held === null) held = await quorate.lock.acquire(name, { timeoutMs: 600_000 });
        else {
          await held.release();
          held = null;
        }
      } finally {
        button.disabled = false;
        setText(button, held === null ? "Take the lock" : "Release it");
      }
    });
  });

  const traffic = byId<HTMLButtonElement>("traffic");
  let count = 0;
  const writeRepeatedly = async (): Promise<void> => {
    while (traffic.ariaPressed === "true") {
      await attempt(() => quorate.kv.put(`demo/${count % 5}`, `${(count += 1)} writes so far`));
      await new Promise((resolve) => setTimeout(resolve, TRAFFIC_MS));
    }
  };
  traffic.addEventListener("click", () => {
    traffic.ariaPressed = traffic.ariaPressed === "true" ? "false" : "true";
    void writeRepeatedly();
  });
}

const { quorate, cluster } = await connectToNode();
const nodesPanel = new NodesPanel((action, node) => {
  void attempt(async () => {
    if (action !== "lead") return cluster.control(action, node);
    const leader = cluster.leader;
    if (leader === null) throw new Error("No node leads at present. Wait for a moment.");
    await quorate.client.changeMembers(leader.endpoint, { action: "transfer", node, force: false });
  });
});
const siteReader = new SiteReader(quorate, cluster);
const sitesPanel = new SitesPanel((action, target) => attempt(() => controlSite(cluster, action, target)));
const groupsPanel = new GroupsPanel();
const rangesPanel = new RangesPanel();
const roomsPanel = new RoomsPanel(quorate, attempt);
const recordsPanel = new RecordsPanel(quorate);
const appPanel = new AppPanel(quorate, {
  attempt,
  openRoom: (machine, key) => roomsPanel.reveal(machine, key),
  offerTables: (names) => recordsPanel.offer(names),
  openTenant: (table, tenant) => recordsPanel.reveal(table, tenant),
});
const rates = new Rates(
  new Plot("rate-plot", "", ["--accent"]),
  new Plot("latency-plot", " ms", ["--accent", "--soft"]),
);
enableControls(quorate);
await cluster.awaitFirstAnswers();

for (let update = 0; ; update++) {
  if (document.hidden) cluster.pause();
  else {
    cluster.refresh();
    siteReader.refresh();
    roomsPanel.refresh();
    appPanel.refresh(cluster);
    recordsPanel.refresh();
    showVerdict(cluster);
    sitesPanel.show(cluster, siteReader.status);
    nodesPanel.show(cluster);
    groupsPanel.show(cluster);
    rangesPanel.show(cluster);
    showData(cluster);
    setText(byId("cluster"), cluster.leader?.report?.cluster ?? "");
    byId("traffic").hidden = cluster.processes === null;
    if (update % UPDATES_PER_VALUE === 0) rates.add(cluster);
  }
  await new Promise((resolve) => setTimeout(resolve, UPDATE_MS));
}
