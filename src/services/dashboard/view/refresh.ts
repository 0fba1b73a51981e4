/**
 * The script that keeps a page current. Unlike a reload, it keeps trying while the server is down, and marks the page as out of
 * date meanwhile. It leaves selected text and the keyboard's focus alone.
 *
 * It navigates when the answer is a refusal, a redirect or a page that is not the dashboard's, so that the user sees the
 * app's sign-in. It does not follow redirects itself: one to another origin would fail like a server that is down. A page
 * of the dashboard leads on with the header `Refresh`.
 */
export const REFRESH = `
const main = document.querySelector("main");
const url = new URL(location);
url.searchParams.delete("done");
const address = url.origin + url.pathname + url.search;
while (main.dataset.refresh) {
  await new Promise((resolve) => setTimeout(resolve, main.dataset.refresh * 1000));
  try {
    const response = await fetch(address, { redirect: "manual", signal: AbortSignal.timeout(20000) });
    const next = new DOMParser().parseFromString(await response.text(), "text/html");
    const content = next.querySelector("main[data-refresh]");
    if ([401, 403].includes(response.status) || (response.status < 400 && !content)) {
      location.replace(address);
      break;
    }
    const onward = response.headers.get("Refresh")?.match(/^0; url=(.*)/);
    if (onward) {
      location.replace(onward[1]);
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
