import type { FastJson, FastJsonObject } from '../json/fastjson.ts'
import { fastJsonBytes } from '../json/fastjson-writer.ts'
import { type JsonBody, JsonFields } from '../json/json-fields.ts'
import { lazyValues } from '../json/lazy-json.ts'

/** Whether a group pulls or pops. */
export const messageRequestModes = ['PULL', 'POP'] as const
export type MessageRequestMode = (typeof messageRequestModes)[number]

/** How a group receives the messages of a topic: the body of SET_MESSAGE_REQUEST_MODE. */
export interface MessageRequestModeSetting {
  readonly topic: string
  readonly consumerGroup: string
  readonly mode: MessageRequestMode
  /** Number of clients that share a popped queue; 0 means all. */
  readonly popShareQueueNum: number
}

/** Encodes the body of SET_MESSAGE_REQUEST_MODE. */
export function encodeMessageRequestMode(setting: MessageRequestModeSetting): Buffer {
  return fastJsonBytes(settingJson(setting))
}

/** @throws MqError badBody if a field is missing or has the wrong type */
export function decodeMessageRequestMode(body: JsonBody): MessageRequestModeSetting {
  return readSetting(JsonFields.ofBody(body, 'message request mode'))
}

/** Settings by topic and group: messageRequestMode.json, and the response to GET_ALL_MESSAGE_REQUEST_MODE. */
export type MessageRequestModeTable = ReadonlyMap<string, ReadonlyMap<string, MessageRequestModeSetting>>

export function messageRequestModeTableJson(
  table: Iterable<readonly [string, ReadonlyMap<string, MessageRequestModeSetting>]>,
): FastJsonObject {
  return { messageRequestModeMap: lazyValues(table, (groups) => lazyValues(groups, settingJson)) }
}

/** @throws MqError badBody if a field is missing or has the wrong type */
export function decodeMessageRequestModeTable(body: JsonBody): MessageRequestModeTable {
  return JsonFields.ofBody(body, 'message request modes').table('messageRequestModeMap', (value, path) =>
    new JsonFields({ groups: value }, path).table('groups', (setting, settingPath) =>
      readSetting(new JsonFields(setting, settingPath)),
    ),
  )
}

function settingJson({ consumerGroup, mode, popShareQueueNum, topic }: MessageRequestModeSetting): FastJson {
  return { consumerGroup, mode, popShareQueueNum, topic }
}

function readSetting(fields: JsonFields): MessageRequestModeSetting {
  return {
    topic: fields.text('topic'),
    consumerGroup: fields.text('consumerGroup'),
    mode: fields.word('mode', messageRequestModes, 'PULL'),
    popShareQueueNum: fields.int32('popShareQueueNum', 0),
  }
}
