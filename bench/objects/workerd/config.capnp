using Workerd = import "/workerd/workerd.capnp";

# The command line gives the socket's address and the folder of "disk".
const config :Workerd.Config = (
  services = [
    (name = "main", worker = .main),
    (name = "disk", disk = (writable = true)),
    (name = "internet", network = (allow = [])),
  ],
  sockets = [(name = "http", http = (), service = "main")],
);

const main :Workerd.Worker = (
  modules = [(name = "worker.mjs", esModule = embed "worker.mjs")],
  compatibilityDate = "2026-06-01",
  durableObjectNamespaces = [(className = "Entries", uniqueKey = "entries", enableSql = true)],
  durableObjectStorage = (localDisk = "disk"),
  bindings = [(name = "ENTRIES", durableObjectNamespace = "Entries")],
);
