import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import { type Client, ClientError } from '#ternmq/client/index.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import type { ClientMachine } from '../cluster/client-machine.ts'
import type { Stage } from '../cluster/programs.ts'

export interface Command {
  readonly code: number
  readonly extFields: Readonly<Record<string, string>>
  readonly body?: Buffer
  /** `host:port` of a member. Default: any. */
  readonly to?: string
}

export const DELETION: Command = { code: RequestCode.DELETE_TOPIC_IN_BROKER, extFields: { topic: 'Churn' } }

export function creationOf(topic: string): Command {
  const extFields = { topic, readQueueNums: '1', writeQueueNums: '1', perm: '6', order: 'false' }
  return { code: RequestCode.UPDATE_AND_CREATE_TOPIC, extFields }
}

/**
 * Sends the commands of the schedule. In between, it fills a topic with large messages and deletes it, so that
 * members meet deletions and new files at all points.
 * @param broker returns `host:port` of some member
 */
export function administering(
  stage: Pick<Stage, 'isSending' | 'trail'>,
  { broker, bytesMax, commands }: { commands: Command[]; broker: () => string; bytesMax: number },
) {
  return async ({ admin }: Client, machine: ClientMachine): Promise<void> => {
    // a later deletion would hide what that of the schedule has done
    let mayDelete = true
    while (!machine.isStopped) {
      await machine.pause(randomBelow(machine.random, 300))
      const given = commands.shift()
      if (given?.code === DELETION.code) mayDelete = false
      if (!given && !stage.isSending) continue
      const { to = broker(), ...request } =
        given ?? (mayDelete && machine.happens(0.1) ? DELETION : filling(machine, bytesMax))
      await admin.ask(to, request).catch((error) => noteRefusal(stage, error))
    }
  }
}

function noteRefusal({ trail }: Pick<Stage, 'trail'>, error: unknown): void {
  if (!(error instanceof ClientError)) throw error
  trail.note(error.code)
}

function filling(machine: ClientMachine, bytesMax: number): Command {
  const extFields = {
    ...{
      producerGroup: 'churn',
      topic: 'Churn',
      defaultTopic: 'TBW102',
      defaultTopicQueueNums: '1',
      queueId: '0',
    },
    ...{ sysFlag: '0', bornTimestamp: '1', flag: '0' },
  }
  return {
    code: RequestCode.SEND_MESSAGE,
    extFields,
    body: Buffer.alloc(1 + randomBelow(machine.random, bytesMax), 'c'),
  }
}
