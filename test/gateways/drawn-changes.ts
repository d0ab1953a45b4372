// Requests that create, update and delete, for the drawn policies.
import assert from 'node:assert/strict'
import { ClientError } from '#ternmq/client/client-error.ts'
import type { Client } from '#ternmq/client/index.ts'
import { ErrorCode } from '#ternmq/modules/kafka/gateway/codec/error-code.ts'
import { IncrementalAlterConfigs } from '#ternmq/modules/kafka/gateway/topics/alter-configs.ts'
import { CreateTopics } from '#ternmq/modules/kafka/gateway/topics/create-topics.ts'
import { DeleteTopics } from '#ternmq/modules/kafka/gateway/topics/delete-topics.ts'
import type { TestKafkaClient } from '#ternmq/modules/kafka/test-kit/test-client.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'

/** Each function returns false if a permission is missing. */
export type Changes = Record<'create' | 'update' | 'delete', (name: string) => Promise<boolean>>

const TOPIC = {
  defaultTopic: 'TBW102',
  readQueueNums: '1',
  writeQueueNums: '1',
  perm: '6',
  topicFilterType: 'SINGLE_TAG',
}

export function remotingChanges({ admin }: Client, address: string, kind: 'topic' | 'group'): Changes {
  const passes = async (request: Parameters<typeof admin.ask>[1]): Promise<boolean> => {
    try {
      await admin.ask(address, request)
      return true
    } catch (error) {
      if (error instanceof ClientError && error.code === 'noPermission') return false
      throw error
    }
  }
  const put = (name: string): Promise<boolean> =>
    kind === 'topic'
      ? passes({ code: RequestCode.UPDATE_AND_CREATE_TOPIC, extFields: { ...TOPIC, topic: name } })
      : passes({
          code: RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP,
          body: Buffer.from(JSON.stringify({ groupName: name })),
        })
  const remove = (name: string): Promise<boolean> =>
    kind === 'topic'
      ? passes({ code: RequestCode.DELETE_TOPIC_IN_BROKER, extFields: { topic: name } })
      : passes({ code: RequestCode.DELETE_SUBSCRIPTIONGROUP, extFields: { groupName: name } })
  return { create: put, update: put, delete: remove }
}

export function kafkaChanges(client: TestKafkaClient): Changes {
  const passed = ([result]: readonly { readonly errorCode: number }[]): boolean => {
    if (result?.errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED) return false
    assert.equal(result?.errorCode, ErrorCode.NONE)
    return true
  }
  const configs = [{ name: 'retention.ms', value: '86400000' }]
  return {
    create: async (name) =>
      passed((await client.ask(CreateTopics, { topics: [{ name, partitionCount: 1 }] })).topics),
    update: async (name) =>
      passed(
        (await client.ask(IncrementalAlterConfigs, { resources: [{ type: 2, name, configs }] })).resources,
      ),
    delete: async (name) => passed((await client.ask(DeleteTopics, { topics: [{ name }] })).topics),
  }
}
