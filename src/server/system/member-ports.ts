import { readNewest, replaceFileSync } from '../../base/atomic-file.ts'
import type { Disk, Host } from '../../base/host.ts'
import { isMemberStore, replicaFolder, replicasIn } from '../config/replica-folder.ts'
import type { Config } from '../config/settings.ts'
import { defaultMemberPort, groupConfigs, type Layout } from './broker-plans.ts'
import { freePort } from './free-ports.ts'

/**
 * The ports at which the members of `--replicas` reach each other, by shard and then by member. A group
 * knows its members by their addresses, so each keeps its port, also if `listenPort` is 0 or changes.
 * @throws MqError storeUnreadable, portTaken; the disk's error
 */
export async function memberPorts(
  host: Pick<Host, 'disk' | 'net' | 'random'>,
  config: Config,
  { replicas, shards }: Layout,
): Promise<number[][]> {
  if (replicas === undefined) return []
  const groups = groupConfigs(config, shards).map((group) => ({
    dir: group.storePathRootDir,
    ports: notedPorts(host.disk, group).slice(0, replicas),
  }))
  const used = new Set(groups.flatMap(({ ports }) => ports))
  for (const [shard, { dir, ports }] of groups.entries()) {
    if (ports.length === replicas) continue
    while (ports.length < replicas) {
      const wanted = defaultMemberPort(config, shard * replicas + ports.length)
      const port =
        wanted === undefined || used.has(wanted) ? await freePort(host, config.bindAddress, used) : wanted
      used.add(port)
      ports.push(port)
    }
    host.disk.mkdirSync(dir)
    replaceFileSync(host.disk, pathIn(dir), Buffer.from(`${ports.join(' ')}\n`))
  }
  return groups.map(({ ports }) => ports)
}

/** None until the group has formed: its first start may have failed because a port was in use. */
function notedPorts(disk: Disk, group: Config): number[] {
  if (!hasFormed(disk, group)) return []
  return readNewest(disk, pathIn(group.storePathRootDir), portsIn)?.value ?? []
}

function hasFormed(disk: Disk, { storePathRootDir: dir }: Config): boolean {
  return replicasIn(disk, dir).some((index) => isMemberStore(disk, replicaFolder(dir, index)))
}

/** @throws Error when the file has something else */
function portsIn(content: Buffer): number[] {
  const ports = content.toString().trim().split(/\s+/).map(Number)
  if (ports.every((port) => Number.isInteger(port) && port >= 1 && port <= 65_535)) return ports
  throw new Error('it must have the ports of the members, separated by spaces')
}

function pathIn(dir: string): string {
  return `${dir}/replica-ports`
}
