// The script of page.html. server.ts bundles it.
import { connect, type QuorateError, range } from "quorate";
import { type Task, tasks } from "./app.ts";

declare const ENDPOINTS: string;

const team = connect(ENDPOINTS).table(tasks).at("team");
const byId = <E extends HTMLElement = HTMLInputElement>(id: string): E => document.getElementById(id) as E;
const [board, until, title, due] = [byId("board"), byId("until"), byId("title"), byId("due")];
/** Texts never become HTML. */
const make = (tag: string, fields: object = {}): HTMLElement => Object.assign(document.createElement(tag), fields);
/** A date input gives midnight in UTC. */
const days = new Intl.DateTimeFormat("en", { dateStyle: "medium", timeZone: "UTC" });
let watches = new AbortController();

function report(work: Promise<unknown>): void {
  byId("notice").textContent = "";
  work.catch(({ reason, message }: QuorateError) => {
    byId("notice").textContent = reason === "not-unique" ? "Another task has this title." : message;
  });
}

function draw(task: Task): HTMLElement {
  const isOpen = task.status === "open";
  const button = (textContent: string, verb: string, write: () => Promise<void>): HTMLElement =>
    make("button", { textContent, ariaLabel: `${verb} ${task.title}`, onclick: () => report(write()) });
  const item = make("li");
  item.append(
    button("✓", isOpen ? "Finish" : "Reopen", () => team.update(task.id, { status: isOpen ? "done" : "open" })),
    make("span", { textContent: task.title }),
    make("time", { textContent: days.format(task.due) }),
    button("×", "Delete", () => team.delete(task.id)),
  );
  return item;
}

async function follow(status: Task["status"], signal: AbortSignal): Promise<void> {
  const [column, lastDay] = [{ board: board.value, status }, until.valueAsDate];
  const query = team.query("byDue", lastDay === null ? column : { ...column, due: range({ lte: lastDay }) });
  for await (const { records, next } of query.watch({ limit: 50, signal })) {
    byId(status).replaceChildren(...records.map(draw));
    byId(`${status}-count`).textContent = `${records.length}${next === "" ? "" : "+"}`;
  }
}

function followBoard(): void {
  watches.abort();
  watches = new AbortController();
  report(Promise.all([follow("open", watches.signal), follow("done", watches.signal)]));
}

async function add(): Promise<void> {
  const id = crypto.randomUUID();
  await team.insert({ id, board: board.value, title: title.value.trim(), status: "open", due: due.valueAsDate! });
  title.value = "";
}

byId("add").onsubmit = (event) => {
  event.preventDefault();
  report(add());
};
board.onchange = until.onchange = followBoard;
due.valueAsDate = new Date();
followBoard();
