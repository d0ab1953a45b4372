import { type JsonBody, JsonFields, REQUEST_BODY } from '../json/json-fields.ts'

/** Body of TERN_RECOVER_GROUP. */
export interface RecoveryOrder {
  /** The group of the member's store when the stores were compared. A repeated request does not match. */
  readonly groupId: string
  /** Whether that group has its majority, and only takes the name. Otherwise the store begins a new one. */
  readonly keepsGroup: boolean
  /** Ids of the other groups that the tool has found. */
  readonly givenUp: readonly string[]
}

export function encodeRecoveryOrder(order: RecoveryOrder): Buffer {
  return Buffer.from(JSON.stringify(order))
}

/** @throws MqError badBody */
export function decodeRecoveryOrder(body: JsonBody): RecoveryOrder {
  const fields = JsonFields.ofLimitedBody(body, 'order to recover a group', REQUEST_BODY)
  return {
    groupId: fields.text('groupId'),
    keepsGroup: fields.flag('keepsGroup'),
    givenUp: fields.texts('givenUp').filter((id) => /^[0-9a-f]{16}$/.test(id)),
  }
}
