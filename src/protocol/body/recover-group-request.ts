import { type JsonBody, JsonFields, REQUEST_BODY } from '../json/json-fields.ts'

/** Body of TERN_RECOVER_GROUP. */
export interface RecoverGroupRequest {
  /** Raft group id that the tool saw in the member's store. Recovery can change it, so a repeated request fails. */
  readonly groupId: string
  /** Whether the member's Raft group has a majority, and only regains the broker name. Else a new one is formed. */
  readonly keepsGroup: boolean
  /** Ids of the other Raft groups with this broker name that the tool has found, and that are given up. */
  readonly givenUp: readonly string[]
}

export function encodeRecoverGroupRequest(order: RecoverGroupRequest): Buffer {
  return Buffer.from(JSON.stringify(order))
}

/** @throws MqError badBody */
export function decodeRecoverGroupRequest(body: JsonBody): RecoverGroupRequest {
  const fields = JsonFields.ofLimitedBody(body, 'order to recover a group', REQUEST_BODY)
  return {
    groupId: fields.text('groupId'),
    keepsGroup: fields.flag('keepsGroup'),
    givenUp: fields.texts('givenUp').filter((id) => /^[0-9a-f]{16}$/.test(id)),
  }
}
