// Draws the diagrams of each page that the reader opens. Mermaid is large, so only such a page loads it.
let loaded = null;

/** @returns {Promise<void>} */
function loadMermaid() {
  return new Promise((resolve, reject) => {
    const script = Object.assign(document.createElement("script"), { src: "/mermaid.min.js" });
    script.addEventListener("load", () => resolve());
    script.addEventListener("error", reject);
    document.head.append(script);
  });
}

/** @returns {Promise<void>} */
async function draw() {
  const nodes = document.querySelectorAll("pre.diagram:not(.drawn)");
  if (nodes.length === 0) return;
  for (const node of nodes) node.classList.add("drawn");
  await (loaded ??= loadMermaid());
  globalThis.mermaid.initialize({ theme: document.documentElement.classList.contains("dark") ? "dark" : "neutral" });
  await globalThis.mermaid.run({ nodes });
}

new MutationObserver(() => void draw()).observe(document.body, { childList: true, subtree: true });
await draw();
