import { localBytesOf, type TopicSizes } from '../../../broker/retention/topic-sizes.ts'
import type { SpaceHolder } from '../../../broker/tables/lifecycle/broker-feature.ts'
import type { VirtualHosts } from '../../amqp/model/virtual-hosts.ts'
import { privateStreamTopicOf, streamTopicOf } from './topics/vhost-topics.ts'

/** Lists the disk space that AMQP and JMS queues and streams use, for `BrokerFeature.holders`. */
export function* vhostSpaceHolders(hosts: VirtualHosts, sizes: TopicSizes): Iterable<SpaceHolder> {
  for (const host of hosts.all()) {
    const vhost = host.name === '/' ? [] : [`--vhost=${host.name}`]
    const owner = { vhost: host.name }
    for (const queue of host.queues.all()) {
      const { bytes, name } = queue
      const command = (verb: string): string[] => ['ternmq', 'queue', verb, ...vhost, '--', name]
      yield host.queues.typeOf(queue) === 'stream'
        ? {
            kind: 'stream',
            name,
            owner,
            bytes: streamBytes(sizes, host.name, name),
            command: command('delete'),
          }
        : { kind: 'queue', name, owner, bytes, command: command('purge') }
    }
  }
}

function streamBytes({ last }: TopicSizes, host: string, stream: string): number {
  const size =
    last?.topics.get(streamTopicOf(host, stream)) ?? last?.topics.get(privateStreamTopicOf(host, stream))
  return size ? localBytesOf(size) : 0
}
