import { below } from '#ternmq/base/host/simulated/random-range.ts'
import { type Client, ClientError } from '#ternmq/client/index.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import type { ClientMachine } from '../cluster/client-machine.ts'
import type { Stage } from '../cluster/programs.ts'

export interface Command {
  readonly code: number
  readonly extFields: Readonly<Record<string, string>>
  readonly body?: Buffer
}

/**
 * Sends the commands of the schedule. In between, it fills a topic with large messages and deletes it, so that
 * members meet deletions and new files at all points.
 * @param broker returns `host:port` of some member
 */
export function administering(
  stage: Stage,
  { broker, bytesMax, commands }: { commands: Command[]; broker: () => string; bytesMax: number },
) {
  return async ({ admin }: Client, machine: ClientMachine): Promise<void> => {
    while (!machine.isStopped) {
      await machine.pause(below(machine.random, 300))
      const command = commands.shift() ?? (stage.isSending ? churn(machine, bytesMax) : undefined)
      if (command) await admin.ask(broker(), command).catch((error) => noteRefusal(stage, error))
    }
  }
}

function noteRefusal({ trail }: Stage, error: unknown): void {
  if (!(error instanceof ClientError)) throw error
  trail.note(error.code)
}

function churn(machine: ClientMachine, bytesMax: number): Command {
  if (machine.happens(0.1)) return { code: RequestCode.DELETE_TOPIC_IN_BROKER, extFields: { topic: 'Churn' } }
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
    body: Buffer.alloc(1 + below(machine.random, bytesMax), 'c'),
  }
}
