import assert from 'node:assert/strict'
import { messageWith, TestReceiver } from '#ternmq/broker/test-kit/test-queues.ts'
import type { Replicas } from './replicas.ts'
import { ROUNDS } from './rocketmq-data.ts'

const SHAPE = { space: '/', lifetime: 'durable', isAutoDelete: false, details: '' } as const

/** Leaves a queue of the engine in which only the second message is acknowledged. */
export async function fillQueue(replicas: Replicas, round: number): Promise<void> {
  const { queues } = replicas.leader
  const queue = queues.create(`round-${round}`, SHAPE)
  for (const body of 'abc') queues.publish(messageWith(body), [queue])
  const receiver = subscribe(replicas, round)
  while (receiver.got.length < 3) await replicas.pause(10)
  receiver.got[1]?.delivery.ack()
}

export async function checkQueues(replicas: Replicas): Promise<void> {
  await replicas.until(() =>
    replicas.leader.queues.isServing ? undefined : `no queues: ${replicas.leader.queues.problem}`,
  )
  const receivers = ROUNDS.map((round) => subscribe(replicas, round))
  await replicas.until(() => {
    const wrong = receivers.find(({ bodies }) => bodies.join() !== 'a*,c*')
    return wrong && `I25: a queue of the engine delivers [${wrong.bodies}]`
  })
}

function subscribe({ leader: { queues } }: Replicas, round: number): TestReceiver {
  const receiver = Object.assign(new TestReceiver(), { credit: 9 })
  queues.subscribe(
    queues.find('/', `round-${round}`) ?? assert.fail(`the queue of round ${round} is lost`),
    receiver,
  )
  return receiver
}
