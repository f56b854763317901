// The web page of the chat. Names and messages are always added as text, never as HTML.
import { connect } from "quorate";
import { rooms } from "./rooms.mjs";

/**
 * An option of calls: no time limit. While no server answers, the client sends a command again and
 * again. It is still applied only once.
 */
const NO_LIMIT = { timeoutMs: 0 };
/** The page checks at this interval which node leads the room. */
const CHECK_MS = 500;

// Connects to the server that this page came from. If that server dies, the client uses another one.
const { client, keyed, close } = connect(location.host);

const byId = (id) => document.getElementById(id);
const show = (id, text) => {
  // Screen readers would read the same text again if it was replaced.
  if (byId(id).textContent !== text) byId(id).textContent = text;
};
const showError = (error) => show("notice", error.message);

const linkedRoom = new URLSearchParams(location.search).get("room");
if (linkedRoom !== null) byId("join").elements.room.value = linkedRoom;
byId("join").addEventListener("submit", (event) => {
  event.preventDefault();
  const { name, room } = event.target.elements;
  history.replaceState(null, "", `?room=${encodeURIComponent(room.value)}`);
  document.title = room.value;
  show("room", room.value);
  byId("door").hidden = true;
  byId("chat").hidden = false;
  byId("say").elements.text.focus();
  enter(keyed(rooms).at(room.value), name.value);
});

function enter(room, name) {
  byId("say").addEventListener("submit", (event) => {
    event.preventDefault();
    const { text } = event.target.elements;
    say(room, name, text.value).catch(showError);
    text.value = "";
  });
  byId("leave").addEventListener("click", () => {
    byId("chat").hidden = true;
    close().then(() => location.reload(), showError);
  });
  follow(room, name).catch(showError);
  showLeader(room).catch(showError);
}

/** Joins the room, and shows its members and messages after each change. */
async function follow(room, name) {
  let session = 0;
  for await (const { members, messages } of room.watch()) {
    // This page is new here. Or its session has ended, for example because the computer slept.
    if (!members.some((member) => member.session === session)) session = await room.call({ join: name }, NO_LIMIT);
    show("members", `Here: ${members.map((member) => member.name).join(", ")}`);
    showMessages(messages);
  }
}

/** Shows the message as pending until the cluster has it, however long an outage lasts. */
async function say(room, name, text) {
  const pending = byId("pending").appendChild(document.createElement("p"));
  pending.textContent = `${text} (pending)`;
  pending.scrollIntoView({ block: "nearest" });
  try {
    // `say` returns 0 if this page is no longer a member, because its session has ended.
    while ((await room.call({ say: text }, NO_LIMIT)) === 0) await room.call({ join: name }, NO_LIMIT);
    pending.remove();
  } catch (error) {
    pending.textContent = `${text} (${error.outcome === "not-applied" ? "not sent" : "perhaps not sent"})`;
    throw error;
  }
}

let lastNumber = 0;

/** Adds the new messages, so that screen readers read only these. */
function showMessages(messages) {
  const list = byId("messages");
  // The room was deleted, and has begun again.
  if ((messages.at(-1)?.number ?? 0) < lastNumber) {
    list.replaceChildren();
    lastNumber = 0;
  }
  for (const { number, name, text } of messages) {
    if (number <= lastNumber) continue;
    const sender = document.createElement("b");
    sender.append(name);
    const item = document.createElement("li");
    item.append(sender, text);
    list.append(item);
    lastNumber = number;
    item.scrollIntoView({ block: "nearest" });
  }
}

/**
 * Shows which node leads the room, and to which node this page is connected. A button kills the
 * leader.
 */
async function showLeader(room) {
  byId("kill").addEventListener("click", () => void killLeader(room).catch(showError));
  byId("leader").hidden = false;
  for (;;) {
    const { leader } = await room.location(NO_LIMIT);
    const connected = client.endpoints().find(({ state }) => state === "open");
    byId("kill").disabled = leader === 0;
    if (leader === 0) show("place", "The servers choose a new leader for this room …");
    else {
      show("kill", `Kill server ${leader}`);
      show("place", `Server ${leader} leads this room. You are connected to server ${connected?.node ?? "…"}.`);
    }
    await new Promise((resolve) => setTimeout(resolve, CHECK_MS));
  }
}

async function killLeader(room) {
  const { leader } = await room.location();
  const { endpoint } = client.endpoints().find(({ node }) => node === leader);
  await fetch(`${endpoint.replace("ws:", "http:")}/kill`, { method: "POST" });
}
