/**
 * The only script in the browser. Unlike a reload, it keeps trying while the server is down, and marks the page as out of
 * date meanwhile. It leaves selected text and the keyboard's focus alone.
 */
export const REFRESH = `
const main = document.querySelector("main");
const url = new URL(location);
url.searchParams.delete("done");
while (main.dataset.refresh) {
  await new Promise((resolve) => setTimeout(resolve, main.dataset.refresh * 1000));
  try {
    const response = await fetch(url.origin + url.pathname + url.search, { signal: AbortSignal.timeout(20000) });
    const next = new DOMParser().parseFromString(await response.text(), "text/html");
    const content = next.querySelector("main[data-refresh]");
    if (response.redirected) {
      location.replace(response.url);
      break;
    }
    const isSame = document.title === next.title && main.dataset.refresh === content.dataset.refresh;
    main.dataset.refresh = content.dataset.refresh;
    main.className = "";
    if (isSame && !getSelection().isCollapsed) continue;
    const focused = document.activeElement.href;
    document.title = next.title;
    main.replaceChildren(...content.childNodes);
    [...main.querySelectorAll("a")].find(({ href }) => href === focused)?.focus({ preventScroll: true });
  } catch {
    main.className = "stale";
    document.title = "No answer";
  }
}
`;
