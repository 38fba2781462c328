// Looks at the operator's page in Chromium, at two widths, in light and dark: with a dead letter
// unfolded, with the first member's question answered, with the search open, and when the node has
// gone. Each time it takes a picture and prints what is wrong: broken rules of axe, a page wider
// than its window.
//
//   node look.mjs ADDRESS HEADLINE SUPERVISORS_TEXT FOLDER/NAME [axe.min.js]
import { spawn } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";

const [address, headline, supervisorsText, pictures, axe] = process.argv.slice(2);
const profile = mkdtempSync(`${tmpdir()}/chromium-`);
const chromium = spawn("chromium", ["--headless=new", "--disable-gpu", "--no-first-run",
  ...(process.getuid() === 0 ? ["--no-sandbox"] : []),
  // The browser connects to nothing but the page.
  "--disable-background-networking", "--disable-component-update", "--disable-sync",
  "--disable-quic", "--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
  "--remote-debugging-pipe", `--user-data-dir=${profile}`],
  { stdio: ["ignore", "ignore", "ignore", "pipe", "pipe"] });

// Chromium's protocol: JSON that ends with a zero byte.
const [, , , to, from] = chromium.stdio;
const waiting = new Map();
let session, asked = 0, read = "";
from.setEncoding("utf8").on("data", text => {
  const messages = (read + text).split("\0");
  read = messages.pop();
  for (const { id, result, error } of messages.map(JSON.parse)) {
    waiting.get(id)?.(error ? Promise.reject(new Error(error.message)) : result);
    waiting.delete(id);
  }
});
function call(method, params = {}) {
  to.write(JSON.stringify({ id: ++asked, method, params, sessionId: session }) + "\0");
  return new Promise(answer => waiting.set(asked, answer));
}

// On the page
async function run(expression) {
  const { result, exceptionDetails } =
    await call("Runtime.evaluate", { expression, awaitPromise: true, returnByValue: true });
  if (exceptionDetails) throw new Error(`${expression.slice(0, 80)}: ${result.description}`);
  return result.value;
}
async function until(condition) {
  for (const end = Date.now() + 20000; !await run(condition);) {
    if (Date.now() > end) throw new Error(`not within 20 s: ${condition}`);
    await new Promise(later => setTimeout(later, 50));
  }
}
const headlineEnds = text =>
  until(`document.getElementById("text")?.textContent.endsWith(${JSON.stringify(text)})`);
const offline = yes => call("Network.emulateNetworkConditions",
  { offline: yes, latency: 0, downloadThroughput: -1, uploadThroughput: -1 });

const wrong = [];
async function look(name) {
  const { data } = await call("Page.captureScreenshot");
  writeFileSync(`${pictures}-${name}.png`, data, "base64");
  if (await run("document.documentElement.scrollWidth > innerWidth"))
    wrong.push(`${name}: wider than its window`);
  if (!axe) return;
  await run(`${readFileSync(axe, "utf8")};0`);
  for (const { id, nodes } of await run("axe.run().then(({ violations }) => violations)"))
    wrong.push(`${name}: ${id}: ${nodes.map(({ target }) => target).join(", ")}`);
}

const { targetInfos } = await call("Target.getTargets");
const { targetId } = targetInfos.find(({ type }) => type === "page");
({ sessionId: session } = await call("Target.attachToTarget", { targetId, flatten: true }));
await call("Emulation.setFocusEmulationEnabled", { enabled: true });
await call("Network.enable");
for (const width of [390, 1280])
  for (const scheme of ["light", "dark"]) {
    const name = `${width}-${scheme}`;
    await call("Emulation.setDeviceMetricsOverride",
      { width, height: 900, deviceScaleFactor: 1, mobile: false });
    await call("Emulation.setEmulatedMedia", { features: [
      { name: "prefers-color-scheme", value: scheme },
      { name: "prefers-reduced-motion", value: "reduce" }] });
    await call("Page.navigate", { url: `http://${address}/` });
    await headlineEnds(headline);
    await until(
      `document.getElementById("sups").textContent.includes(${JSON.stringify(supervisorsText)})`);
    await until(`document.querySelector("#letters summary")`);
    await run(`document.querySelector("#letters summary").click()`);
    await look(name);
    await run(`document.querySelector("#members [data-ask]").click()`);
    await until(`document.querySelector("#answer h2")`);
    await look(`${name}-asked`);
    await run(`document.getElementById("find").focus()`);
    await until(`!document.getElementById("found").hidden`);
    await look(`${name}-find`);
    await run("document.activeElement.blur()");
    await offline(true);
    await headlineEnds(" does not answer.");
    await look(`${name}-gone`);
    await offline(false);
  }
if (wrong.length) console.log(wrong.join("\n"));

// Chromium's helper processes may still write into the profile just after it has exited.
function removeProfile(attempts) {
  try {
    rmSync(profile, { recursive: true, force: true });
  } catch (error) {
    if (attempts === 1) throw error;
    setTimeout(removeProfile, 200, attempts - 1);
  }
}
chromium.on("exit", () => removeProfile(25)).kill();
