import type { Host } from '../../base/host.ts'
import type { Config } from '../config/settings.ts'
import { defaultMemberPort, type Layout } from './broker-plans.ts'
import { freePort } from './free-ports.ts'

/**
 * The ports at which the members of `--replicas` reach each other, by shard and then by member.
 * @throws MqError portTaken
 */
export async function memberPorts(
  host: Pick<Host, 'net' | 'random'>,
  config: Config,
  { replicas = 0, shards = 1 }: Layout,
): Promise<number[][]> {
  const ports = new Set<number>()
  while (ports.size < shards * replicas)
    ports.add(defaultMemberPort(config, ports.size) ?? (await freePort(host, config.bindAddress, ports)))
  return Array.from({ length: shards }, (_, shard) =>
    [...ports].slice(shard * replicas, (shard + 1) * replicas),
  )
}
