import { SET_KEEPER } from '#ternmq/protocol/catalogue/adoption.ts'
import type { CommandParts } from '#ternmq/protocol/frame/remoting-command.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { type ChangeScope, SCOPE_FIELD } from '#ternmq/protocol/model/change-scope.ts'
import { creationOf } from '../raft/administering.ts'

export type Command = Omit<CommandParts, 'opaque'>

export const PASSWORD = 'first-secret'

export function putTopic(topic: string, scope: ChangeScope, queueCount = 1): Command {
  const { code, extFields } = creationOf(topic)
  const count = String(queueCount)
  return {
    code,
    extFields: { ...extFields, readQueueNums: count, writeQueueNums: count, [SCOPE_FIELD]: scope },
  }
}

export function deleteTopic(topic: string): Command {
  return { code: RequestCode.DELETE_TOPIC_IN_BROKER, extFields: { topic, [SCOPE_FIELD]: 'cluster' } }
}

export function send(topic: string, body: string): Command {
  const extFields = {
    ...{ producerGroup: 'senders', topic, defaultTopic: 'TBW102', defaultTopicQueueNums: '1' },
    ...{ queueId: '0', sysFlag: '0', bornTimestamp: '1', flag: '0' },
  }
  return { code: RequestCode.SEND_MESSAGE, extFields, body: Buffer.from(body) }
}

export function createUser(username: string): Command {
  return withJson(RequestCode.AUTH_CREATE_USER, { username }, { username, password: PASSWORD })
}

export function updateUser(username: string, change: object): Command {
  return withJson(RequestCode.AUTH_UPDATE_USER, { username }, { username, ...change })
}

export function deleteUser(username: string): Command {
  return { code: RequestCode.AUTH_DELETE_USER, extFields: { username } }
}

export function handOver(keeper: string): Command {
  return { code: SET_KEEPER.code, ...SET_KEEPER.encode({ keeper, isForced: false }) }
}

export function drainGroup(name: string): Command {
  return withJson(
    RequestCode.TERN_START_OPERATION,
    { type: 'drain-group' },
    { name, grace: 1000, allowReorder: false, undo: false },
  )
}

function withJson(code: number, extFields: Record<string, string>, body: object): Command {
  return { code, extFields, body: Buffer.from(JSON.stringify(body)) }
}
