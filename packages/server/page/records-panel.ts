import { decodeRecord, fieldOf, keyOfRecord, type KeyspacePage, RECORDS, type Row, TABLE_KEYSPACES } from "@quorate/kv";
import type { Quorate } from "@quorate/sdk/browser";
import { explain } from "./control.ts";
import { button, byId, element, row, setChildren, setText } from "./dom.ts";
import { showInLine, showWhole } from "./show-value.ts";

const PAUSE_MS = 1_500;
const PAGE = { limit: 20, timeoutMs: 5_000 };
/** A click on a key shows what these leave out. */
const COLUMNS_MAX = 30;
const CELL_LENGTH_MAX = 200;

interface Place {
  readonly table: string;
  readonly tenant: string;
  /** The `next` of each earlier page. */
  readonly cursors: readonly string[];
}

interface Listed {
  readonly key: string | number;
  /** Null if the value is no record. */
  readonly record: Row | null;
  readonly bytes: number;
}

/** Pages through the records of one tenant, as they are stored. It needs no definition of the table. */
export class RecordsPanel {
  readonly #quorate: Quorate;
  readonly #table = byId<HTMLSelectElement>("records-table");
  readonly #tenant = byId<HTMLInputElement>("records-tenant");
  readonly #previous = byId<HTMLButtonElement>("records-previous");
  readonly #next = byId<HTMLButtonElement>("records-next");
  #place: Place | null = null;
  #openKey: Listed["key"] | null = null;
  #dueMs = Infinity;

  constructor(quorate: Quorate) {
    this.#quorate = quorate;
    byId("records-form").addEventListener("submit", (event) => {
      event.preventDefault();
      this.reveal(this.#table.value, this.#tenant.value);
    });
  }

  offer(tables: readonly string[]): void {
    // The list is also empty while no node answers.
    byId("records-section").hidden = tables.length === 0 && this.#place === null;
    if (tables.length > 0) setChildren(this.#table, tables, () => tables.map((name) => new Option(name, name)));
  }

  /** Shows the first page of a tenant, and scrolls to it. */
  reveal(table: string, tenant: string): void {
    [this.#table.value, this.#tenant.value] = [table, tenant];
    setText(byId("records-place"), `of ${tenant} in ${table}`);
    setChildren(byId("records"), null, () => []);
    this.#next.disabled = this.#previous.disabled = true;
    byId("records-pager").hidden = false;
    this.#go({ table, tenant, cursors: [] });
    byId("records-section").scrollIntoView({ block: "nearest" });
  }

  /** Begins a reading if one is due. */
  refresh(): void {
    if (this.#place !== null && performance.now() >= this.#dueMs) void this.#read(this.#place);
  }

  #go(place: Place): void {
    this.#place = place;
    this.#openKey = null;
    setText(byId("record"), "");
    setText(byId("records-status"), "Reading …");
    void this.#read(place);
  }

  async #read(place: Place): Promise<void> {
    this.#dueMs = Infinity;
    try {
      const keyspace = this.#quorate.tenants(TABLE_KEYSPACES + place.table).at(place.tenant);
      const page = await keyspace.range({ prefix: RECORDS }, { ...PAGE, after: place.cursors.at(-1) ?? "" });
      if (place === this.#place) this.#show(place, page);
    } catch (error) {
      if (place === this.#place) setText(byId("records-status"), explain(error));
    }
    if (place === this.#place) this.#dueMs = performance.now() + PAUSE_MS;
  }

  #show(place: Place, { entries, next }: KeyspacePage): void {
    const { cursors } = place;
    setText(byId("records-status"), `Page ${cursors.length + 1}${entries.length === 0 ? " has no records." : ""}`);
    this.#previous.disabled = cursors.length === 0;
    this.#previous.onclick = () => this.#go({ ...place, cursors: cursors.slice(0, -1) });
    this.#next.disabled = next === "";
    this.#next.onclick = () => this.#go({ ...place, cursors: [...cursors, next] });
    setChildren(byId("records"), [place, entries.map(({ key, modRevision }) => [key, modRevision])], () => {
      const listed = entries.map(({ key, value }): Listed => {
        const record = decodeRecord(value)?.row;
        const isRecord = record !== undefined && Object.getPrototypeOf(record) === Object.prototype;
        return { key: keyOfRecord(key), record: isRecord ? record : null, bytes: value.length };
      });
      const open = (key: Listed["key"] | null): void => {
        this.#openKey = key;
        const record = listed.find((each) => each.key === key)?.record;
        setText(byId("record"), record ? showWhole(record, "quorate table get") : "");
      };
      open(this.#openKey);
      const reveal = (key: Listed["key"]): void => {
        open(key);
        byId("record").scrollIntoView({ block: "nearest" });
      };
      return listed.length === 0 ? [] : [tableOf(listed, reveal)];
    });
  }
}

function tableOf(listed: readonly Listed[], open: (key: Listed["key"]) => void): Node {
  const all = [...new Set(listed.flatMap(({ record }) => Object.keys(record ?? {})))];
  const keyField = all.find((field) => listed.every(({ key, record }) => record === null || record[field] === key));
  const fields = all.filter((field) => field !== keyField).slice(0, COLUMNS_MAX);
  const heads = [keyField ?? "Key", ...fields].map((field) => element("th", { scope: "col", title: field }, field));
  const rows = listed.map(({ key, record, bytes }) => {
    if (record !== null) {
      const link = button(key === "" ? '""' : String(key), () => open(key));
      return row(link, ...fields.map((field) => cellOf(fieldOf(record, field))));
    }
    const line = row(String(key));
    const span = String(Math.max(1, fields.length));
    line.append(element("td", { class: "empty", colspan: span }, `${bytes} bytes that are no record`));
    return line;
  });
  return element("table", {}, element("thead", {}, element("tr", {}, ...heads)), element("tbody", {}, ...rows));
}

/** Only strings are plain text, so that "1" differs from 1. */
function cellOf(value: unknown): Node | string {
  if (value === undefined) return "";
  const whole = typeof value === "string" ? value : showInLine(value);
  const text = whole.length > CELL_LENGTH_MAX ? `${whole.slice(0, CELL_LENGTH_MAX)}…` : whole;
  return typeof value === "string" ? text : element("code", { title: text }, text);
}
