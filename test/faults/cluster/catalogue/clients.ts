import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { KafkaLoad } from '../../kafka-load.ts'
import type { Lab } from '../../lab.ts'
import { AmqpLoad } from '../amqp-load.ts'
import type { Loops } from '../loops.ts'
import { type ClientOptions, OfficialClient } from '../official-client.ts'
import { GROUP_NAMES, type Machines } from './machines.ts'
import { ROOT } from './supervisor.ts'

/** Pause of each sender. Twelve servers leave little of a small machine. */
export const REST_MS = 500

export async function createEverywhere(
  machines: Machines,
  { queueCount, topic }: { topic: string; queueCount: number },
): Promise<void> {
  await machines.insist(`topic create ${topic} --queues ${queueCount}`)
}

export function startOfficial(
  lab: Lab,
  machines: Machines,
  options: Pick<ClientOptions, 'language' | 'mode' | 'topic' | 'producerCount'>,
): Promise<OfficialClient> {
  const { namesrv, requestMs } = machines
  const endpoints = machines.addresses('grpcServerPort').join(';')
  return OfficialClient.start(lab, { ...options, namesrv, requestMs, endpoints, credentials: ROOT })
}

export function startKafka(lab: Lab, machines: Machines): Promise<KafkaLoad> {
  const settings = {
    'security.protocol': 'SASL_PLAINTEXT',
    'sasl.mechanism': 'PLAIN',
    'sasl.username': ROOT.accessKey,
    'sasl.password': ROOT.secretKey,
    // with the defaults of 60 s, one request to a dead machine lasts until the transaction times out
    'socket.timeout.ms': 15_000,
    'transaction.timeout.ms': 180_000,
  }
  const args = [JSON.stringify(settings), String(REST_MS / 1000)]
  return KafkaLoad.startNumbers(lab, machines.addresses('kafkaListenPort').join(), args)
}

/** The virtual host is on the second group, and the port on the first. */
export async function startAmqp(machines: Machines, loops: Loops, seed: string): Promise<AmqpLoad> {
  const login = { username: ROOT.accessKey, password: ROOT.secretKey, vhost: 'shop' }
  await machines.insist(`vhost create ${login.vhost} --broker ${GROUP_NAMES[1]}`)
  const target = { members: machines.lasting, leader: machines.find('m0'), login, restMs: 2 * REST_MS }
  const load = new AmqpLoad(target, new SeededRandom(`${seed} amqp`))
  await load.start(loops)
  return load
}
