import { ClientError } from '../../client/client-error.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import type { BrokerAddress, BrokerChoice } from '../cluster/cluster.ts'
import { objectsOf } from '../cluster-file/acl-file.ts'
import { namesOf } from '../output/rows.ts'
import { ternmq } from '../output/shell-words.ts'
import type { Problem } from './problem.ts'
import type { Survey } from './survey.ts'

/** A master, and the state of each of its users in words. */
interface Holder {
  readonly broker: BrokerAddress
  readonly states: ReadonlyMap<string, string>
}

/** Users that differ between the masters of a cluster, as they do after a change that one of them has missed. */
export async function userProblems(survey: Survey, choice: BrokerChoice): Promise<Problem[]> {
  const masters = (await survey.chosen(choice)).filter(({ brokerId }) => brokerId === 0)
  const clusters = [...new Set(masters.map(({ cluster }) => cluster))]
    .map((name) => masters.filter(({ cluster }) => cluster === name))
    .filter((brokers) => brokers.length > 1)
  const found = clusters.map(async (brokers) => {
    const holders = await Promise.all(brokers.map((broker) => holderOf(survey, broker)))
    return differences(holders.filter(({ states }) => states.size > 0))
  })
  return (await Promise.all(found)).flat()
}

async function holderOf(survey: Survey, broker: BrokerAddress): Promise<Holder> {
  try {
    const { body } = await survey.broker(broker.address, RequestCode.AUTH_LIST_USER)
    const states = objectsOf(body, 'users').map((user): [string, string] => {
      const type = user.text('userType', '') === 'Super' ? 'super user' : 'normal user'
      return [
        user.text('username', ''),
        user.text('userStatus', '') === 'disable' ? `a disabled ${type}` : `a ${type}`,
      ]
    })
    return { broker, states: new Map(states) }
  } catch (error) {
    if (!(error instanceof ClientError)) throw error
    // it has no users, the caller may not list them, or it is silent, which is a problem of its own
    return { broker, states: new Map() }
  }
}

function differences(holders: readonly Holder[]): Problem[] {
  const users = new Set(holders.flatMap(({ states }) => [...states.keys()]))
  return [...users].sort().flatMap((user): Problem[] => {
    const stateAt = ({ states }: Holder): string => states.get(user) ?? 'missing'
    const states = [...new Set(holders.map(stateAt))]
    if (states.length === 1) return []
    const places = states.map((state) => {
      const brokers = holders.filter((holder) => stateAt(holder) === state).map(({ broker }) => broker)
      return `${state} on ${namesOf(brokers)}`
    })
    const finding = `User ${user} is ${places.join(', and ')}. Repeat the change that a broker has missed.`
    const command = ternmq('acl', 'users', '--username', user)
    return [{ severity: 'warning', kind: 'userDiffers', user, finding, command }]
  })
}
