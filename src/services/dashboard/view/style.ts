/** The style sheet. It is a string, so that a bundler needs no file besides the code. */
export const STYLE = `
:root {
  color-scheme: light dark;
  --page: #f5f6f8; --card: #fff; --line: #e0e4ea; --ink: #1b2330; --muted: #5d6879;
  --link: #1f5fc4; --ok: #17734a; --warning: #935a00; --failing: #bd2c35; --literal: #7444b8;
  --mono: 13px/1.55 ui-monospace, SFMono-Regular, Menlo, Consolas, monospace;
}
@media (prefers-color-scheme: dark) {
  :root {
    --page: #10141b; --card: #181e28; --line: #2a3240; --ink: #d9dfe9; --muted: #919db0;
    --link: #85b4fa; --ok: #72cfa0; --warning: #e8b765; --failing: #f58f92; --literal: #c3a6f2;
  }
}
* { box-sizing: border-box; }
body { max-width: 1100px; margin: 0 auto; padding: 0 24px 64px; background: var(--page); color: var(--ink);
  font: 15px/1.5 system-ui, sans-serif; overflow-wrap: anywhere; }
a { color: var(--link); text-decoration: none; }
a:hover, .note a:not(.button) { text-decoration: underline; }
:focus-visible { outline: 2px solid var(--link); outline-offset: 1px; }
h1 { margin: 0; font-size: 23px; line-height: 1.3; font-weight: 600; }
h2 { margin: 26px 0 8px; font-size: 15px; font-weight: 600; }
p { margin: 10px 0; }
small, .note, th, label, summary { color: var(--muted); font-size: 13.5px; }
code, pre, textarea { font: var(--mono); white-space: pre-wrap; }
pre { margin: 6px 0; padding: 10px; border-radius: 6px; background: var(--page); }
time, small { display: inline-block; }
summary { cursor: pointer; }
del, ins { text-decoration: none; }
progress { width: 100%; accent-color: var(--link); }
.text { color: var(--ok); unicode-bidi: isolate; }
.text::before, .text::after { content: '"'; color: var(--muted); }
.literal, code time { color: var(--literal); }
.error { color: var(--failing); }

header, nav, .buttons, .search { display: flex; flex-wrap: wrap; align-items: center; gap: 8px; }
header { justify-content: space-between; }
body > header { margin-bottom: 24px; padding: 14px 0; border-bottom: 1px solid var(--line); }
body > header nav { flex: 1; }
main > header, main > nav, main > .search, main > .buttons, main > form:not(.search) > * { margin: 14px 0; }
.brand { margin-right: 18px; color: var(--ink); font-size: 18px; font-weight: 700; }
nav { gap: 2px; }
nav a { padding: 6px 12px; border-radius: 7px; color: var(--muted); }
nav a[aria-current="true"] { background: var(--line); color: var(--ink); }

.ok { --tone: var(--ok); }
.warning, .paused, .retrying { --tone: var(--warning); }
.failing, .failed, .danger, .deleted, .erased { --tone: var(--failing); }
.running { --tone: var(--link); }
.badge, .notice, .health { background: color-mix(in srgb, var(--tone, var(--muted)) 11%, var(--card)); }
.badge { padding: 2px 9px; border-radius: 99px; color: var(--tone, var(--muted)); font-size: 12.5px; font-weight: 600; white-space: nowrap; }
.notice, .health { padding: 12px 16px; border: 1px solid color-mix(in srgb, var(--tone) 40%, var(--card)); border-radius: 10px; }
.notice { white-space: pre-wrap; }
.health { padding: 22px; }
.health h1 { margin-bottom: 4px; color: var(--tone); }
.stale > * { opacity: .45; }
.stale::before { content: "The app does not answer, so this page is out of date. Trying again…"; display: block;
  margin-bottom: 16px; color: var(--failing); font-weight: 600; }

.card { border: 1px solid var(--line); border-radius: 10px; background: var(--card); }
.card > * { margin: 0; padding: 12px 16px; }
.card > * + *, .card > .table tr + tr, thead + tbody { border-top: 1px solid var(--line); }
.card > .table { padding: 0; }
article header > :first-child { flex: 1 1 240px; }
article header > :first-child > * { margin-right: 4px; }
article p { margin: 4px 0 0; }
.columns { display: grid; grid-template-columns: repeat(auto-fit, minmax(min(100%, 400px), 1fr)); gap: 0 20px; }
.table { overflow-x: auto; }
table { width: 100%; border-collapse: collapse; font-variant-numeric: tabular-nums; }
th, td { padding: 9px 16px; text-align: left; vertical-align: baseline; }
th { font-weight: 400; white-space: nowrap; }
th:first-child { min-width: 120px; }
td > .buttons { flex-wrap: nowrap; justify-content: end; }
.pairs td:first-child { width: 150px; color: var(--muted); }
article .pairs td { padding: 2px 12px 2px 0; font-size: 14px; }
.wide td > * { display: block; width: max-content; max-width: 300px; }
.figures td { white-space: nowrap; }
.figures td:first-child { white-space: normal; }

.charts { --bar: color-mix(in srgb, var(--link) 48%, var(--card)); display: grid;
  grid-template-columns: repeat(auto-fit, minmax(min(100%, 290px), 1fr)); gap: 12px 24px; }
.charts + .note { display: flex; flex-wrap: wrap; gap: 0 14px; margin: 8px 0 0; }
figure { margin: 0; }
figcaption b { margin-right: 4px; font-size: 14px; font-weight: 600; }
svg { display: block; width: calc(100% - 56px); margin: 14px 8px 0 48px; overflow: visible; }
svg text { fill: var(--muted); font-size: 12px; }
svg line { stroke: var(--line); shape-rendering: crispEdges; }
svg .bar { fill: var(--bar); }
svg .failed { fill: var(--failing); }
svg .before { stroke: var(--ink); stroke-width: 2; }
.key::before { content: ""; display: inline-block; margin-right: 6px; }
.key.failed::before { border: 5px solid var(--failing); }
.key.before::before { width: 22px; border-top: 2px dashed var(--ink); vertical-align: middle; }

button, .button, input, select, textarea { padding: 6px 12px; border: 1px solid var(--line); border-radius: 7px; background: var(--card); color: var(--ink); }
button, .button { display: inline-block; font: 500 13.5px/1.5 system-ui, sans-serif; white-space: nowrap; cursor: pointer; }
button:hover, .button:hover { border-color: var(--muted); text-decoration: none; }
.button.danger { color: var(--failing); }
.button.chip { border-radius: 16px; white-space: normal; }
.primary { border-color: transparent; background: var(--tone, var(--link)); color: var(--page); font-weight: 600; }
label, label > * { display: block; }
label > * { width: 100%; margin-top: 3px; }
input, select { font: inherit; }
select { width: auto; }
.search { align-items: end; }
.search label { flex: 1 1 160px; }
::placeholder { font-size: 13.5px; }

@media (max-width: 640px) {
  body { padding: 0 12px 40px; }
  body > header nav { order: 1; flex-basis: 100%; }
  h1 { font-size: 20px; }
  .health { padding: 16px; }
  .card > * { padding: 12px; }
  th, td { padding: 9px 4px 9px 12px; }
  td:last-child { padding-right: 12px; }
  article { display: flex; flex-direction: column; gap: 8px; }
  article > header { display: contents; }
  article header > :first-child { flex: none; }
  article header > :nth-child(2) { order: 1; align-self: start; }
  .pairs tr { display: grid; grid-template-columns: 1fr auto; padding: 8px 12px; }
  article .pairs tr { padding: 3px 0; }
  .table.pairs td { grid-column: 1; width: auto; padding: 0; }
  .table.pairs td:first-child { font-size: 13px; }
  .table.pairs td:nth-child(3) { grid-area: 1 / 2 / 3; padding-left: 8px; }
  nav a { padding: 7px 6px; font-size: 14px; }
  .figures tr { display: grid; grid-template-columns: 1fr 1.3fr 1fr; gap: 2px 8px; padding: 8px 12px; }
  .figures tr > :is(th, td) { padding: 0; white-space: normal; }
  .figures tr > :first-child { grid-column: 1 / -1; }
  .figures td + td small { display: block; }
  button, .button { padding: 9px 12px; }
  input, select, textarea { font-size: 16px; }
}
`;
