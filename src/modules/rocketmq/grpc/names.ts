import { MqError, messageOf } from '../../../base/errors.ts'
import {
  checkGroup,
  checkTopic,
  groupOfTopic,
  hasSystemPrefix,
  isSystemTopic,
} from '../../../protocol/model/names.ts'
import { Code, type Resource } from './codec/generated/definition.ts'
import { Refusal } from './status.ts'

/** Limits a namespace's length, because a route repeats the namespace for each queue. */
const NAMESPACE_LENGTH_MAX = 255

/**
 * Returns the name of a topic. Its namespace is ignored, as by RocketMQ's proxy.
 * @throws Refusal
 */
export function topicOf(resource: Resource | undefined): string {
  const name = checkedName(resource, checkTopic, Code.ILLEGAL_TOPIC)
  if (!isSystemTopic(name)) return name
  throw new Refusal(Code.ILLEGAL_TOPIC, `${name} is a system topic, which gRPC clients cannot use`)
}

/** Returns the validated name of a consumer group. @throws Refusal */
export function groupOf(resource: Resource | undefined): string {
  const name = checkedName(resource, checkGroup, Code.ILLEGAL_CONSUMER_GROUP)
  if (!hasSystemPrefix(name)) return name
  throw new Refusal(Code.ILLEGAL_CONSUMER_GROUP, `${name} is a system group, which gRPC clients cannot use`)
}

function checkedName(resource: Resource | undefined, check: (name: string) => void, code: number): string {
  const name = resource?.name ?? ''
  if (resource && resource.resourceNamespace.length > NAMESPACE_LENGTH_MAX)
    throw new Refusal(code, `resource_namespace may have at most ${NAMESPACE_LENGTH_MAX} characters`)
  try {
    check(name)
  } catch (error) {
    throw new Refusal(code, messageOf(error))
  }
  return name
}

export function missingTopicError(topic: string): MqError {
  const remedy =
    groupOfTopic(topic) === undefined
      ? `Create it: ternmq topic create ${topic}`
      : 'The broker creates it with the first retry or dead letter of its group'
  return new MqError('topicNotExist', `topic ${topic} does not exist. ${remedy}`)
}
