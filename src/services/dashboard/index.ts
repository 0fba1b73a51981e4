/** `flotilla/dashboard`: web pages that show an app's health, work and objects, and let an operator repair them. */

export { type Dashboard, type DashboardOptions, dashboard } from "./dashboard.ts";
export type { DashboardUser } from "./http/access.ts";
export type { DashboardListenOptions, DashboardServer } from "./http/listen.ts";
export type { NodeRequest, NodeResponse } from "./http/node.ts";
