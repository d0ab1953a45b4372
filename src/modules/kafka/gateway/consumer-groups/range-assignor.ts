import type { AssignedTopic, Assignor } from './assignor.ts'

/**
 * Divides each topic into consecutive ranges. Topics with equal partition counts and subscribers are divided alike
 * (co-partitioning). A static member keeps its position when its member id changes.
 */
export const assignRanges: Assignor = (members, topics) => {
  const seats = members.map(({ declared, id }) => ({
    key: declared.instanceId === null ? `1${id}` : `0${declared.instanceId}`,
    names: declared.topics,
    result: new Map<string, number[]>(),
  }))
  const subscribers = new Map<AssignedTopic, Map<string, number[]>[]>()
  for (const { names, result } of [...seats].sort((a, b) => (a.key < b.key ? -1 : 1)))
    for (const topic of names.flatMap((name) => topics.get(name) ?? []))
      if (!subscribers.get(topic)?.push(result)) subscribers.set(topic, [result])
  for (const [{ count, id }, results] of subscribers) {
    let next = 0
    for (const [at, result] of results.slice(0, count).entries()) {
      const length = Math.ceil((count - next) / (results.length - at))
      result.set(
        id,
        Array.from({ length }, () => next++),
      )
    }
  }
  return seats.map(({ result }) => result)
}
