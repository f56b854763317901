// The script of page.html. server.ts bundles it.
import { connect, type QuorateError } from "quorate";
import { events, holdSeat, PRICE, type Sale, wallets } from "./app.ts";

declare const ENDPOINTS: string;

const q = connect(ENDPOINTS);
const user = new URLSearchParams(location.search).get("user") || "Ann";
const sales = new Map<string, Sale>();
const show = (id: string, text: string): void => void (document.getElementById(id)!.textContent = text);
const showError = ({ detail, message }: QuorateError): void => show("notice", String(detail?.["reason"] ?? message));
/** Texts never become HTML. */
const make = (tag: string, fields: object = {}): HTMLElement => Object.assign(document.createElement(tag), fields);

async function choose(event: string, seat: number, isHeld: boolean): Promise<void> {
  show("notice", "Waiting for the shop …");
  await (isHeld ? q.room(events).at(event).buy({ seat, user }) : holdSeat(q, event, seat, user));
  show("notice", isHeld ? "The seat is yours." : "Click again to buy it.");
}

function draw(): void {
  for (const [index, event] of [...sales.keys()].sort().entries()) {
    const { seats, isOpen, endsMs } = sales.get(event)!;
    const main = document.querySelector("main")!;
    const section = main.children[index] ?? main.appendChild(make("section"));
    if (section.children.length === 0) section.append(make("h2"), make("p"), make("div", { className: "seats" }));
    const [title, words, buttons] = section.children;
    section.ariaLabel = title!.textContent = event;
    const terms = `A seat costs ${PRICE}. The sale ends ${new Date(endsMs).toLocaleString()}.`;
    words!.textContent = isOpen ? terms : "The sale has ended.";
    for (const [number, seat] of seats.entries()) {
      const [isSold, isOwn] = [seat?.untilMs === Infinity, seat?.user === user];
      const kind = seat === null ? "free" : isOwn ? (isSold ? "yours" : "buy") : isSold ? "sold" : "held";
      const seconds = Math.max(0, Math.ceil(((seat?.untilMs ?? 0) - Date.now()) / 1000));
      Object.assign(buttons!.children[number] ?? buttons!.appendChild(make("button")), {
        textContent: `${number + 1}: ${kind}${kind === "buy" ? ` (${seconds} s)` : ""}`,
        className: kind,
        disabled: !isOpen || (kind !== "free" && kind !== "buy"),
        onclick: () => choose(event, number, kind === "buy").catch(showError),
      });
    }
  }
}

async function followEvents(): Promise<void> {
  // Events are never deleted, so the other kinds need no handling.
  for await (const change of q.room(events).watchAll()) {
    if (change.kind !== "changed") continue;
    const { key, state } = change;
    const lost = sales.get(key)?.seats.findIndex((seat, at) => seat?.user === user && state.seats[at]?.user !== user);
    if (lost !== undefined && lost >= 0)
      show("notice", `Your hold of seat ${lost + 1} has expired. You get ${PRICE} back.`);
    sales.set(key, state);
    draw();
  }
}

async function followWallet(): Promise<void> {
  for await (const balance of q.room(wallets).at(user).watch()) show("wallet", `${user} has ${balance}.`);
}

document.querySelector("input")!.value = user;
document.querySelector("a")!.href = `http://${ENDPOINTS.split(",")[0]!.replace("ws://", "")}/`;
setInterval(draw, 250);
Promise.all([followEvents(), followWallet()]).catch(showError);
