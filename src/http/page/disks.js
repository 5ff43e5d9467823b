// Disk use. STATUS has that of this node; in a cluster, STATUS DISKS asks all nodes.

/** @typedef {Record<string, number>} Disk bytes by use, and those that are `available` */

const DISKS_POLL_MS = 5000;

/** @type {Record<string, string>} */
const DISK_USES = {
  snapshots: "Snapshots",
  log: "Append-only log",
  retained: "Retained older files",
  backlog: "Backlog for followers",
};

/** @type {Poll<{id: string, disk: Disk | null}[]>} */
const clusterDisks = new Poll(
  DISKS_POLL_MS,
  async () => JSON.parse(await run(["STATUS", "DISKS"])).nodes,
);

/** @param {Disk} disk */
const usedBytes = (disk) => Object.keys(DISK_USES).reduce((sum, use) => sum + disk[use], 0);

/**
 * The texts for a row of the table of nodes.
 * @param {NodeStatus} node
 * @param {Status} stats
 */
function diskCells(node, stats) {
  const reports = clusterDisks.read(!node.is_self) || [];
  const report = node.is_self ? stats : reports.find(({ id }) => id === node.id);
  if (!report || !report.disk || node.is_lost) return { disk: UNKNOWN, free: "" };
  return { disk: bytes(usedBytes(report.disk)), free: `${bytes(report.disk.available)} free` };
}

/** @param {Status} status */
function showDisk({ stats }) {
  const disk = stats && stats.disk;
  $("disk").hidden = !disk;
  if (!disk) return;
  const used = usedBytes(disk);
  put($("disk-total"), `${bytes(used)} used · ${bytes(disk.available)} free`);
  $("disk").querySelector("meter").value = used / Math.max(used + disk.available, 1);
  const uses = Object.keys(DISK_USES).filter((use) => disk[use] > 0);
  fillPairs("disk-rows", uses.map((use) => [DISK_USES[use], bytes(disk[use])]));
}
