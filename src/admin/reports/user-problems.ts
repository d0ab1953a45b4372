import { ClientError } from '../../client/client-error.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { type JsonFields, readText } from '../../protocol/json/json-fields.ts'
import type { BrokerAddress, BrokerChoice } from '../cluster/cluster.ts'
import { objectsOf } from '../cluster-file/acl-file.ts'
import { namesOf } from '../output/rows.ts'
import { ternmq } from '../output/shell-words.ts'
import type { Problem } from './problem.ts'
import type { Survey } from './survey.ts'

const ADVICE = 'Repeat the change that a broker has missed.'

/** What a master has for each user. */
interface Holder {
  readonly broker: BrokerAddress
  /** Type and status, in words. Empty if they are unknown. */
  readonly states: ReadonlyMap<string, string>
  /** Texts that are equal if the policies are. Undefined if they are unknown. */
  readonly policies: ReadonlyMap<string, string> | undefined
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
  const listed = async (code: number, what: string): Promise<JsonFields[] | undefined> => {
    try {
      return objectsOf((await survey.broker(broker.address, code)).body, what)
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
      // it has no users, the caller may not list them, or it is silent, which is a problem of its own
      return undefined
    }
  }
  const users = await listed(RequestCode.AUTH_LIST_USER, 'users')
  const acls = users && (await listed(RequestCode.AUTH_LIST_ACL, 'rights'))
  return {
    broker,
    states: new Map(users?.map((user) => [user.text('username', ''), stateText(user)])),
    policies: acls && new Map(acls.map((acl) => [acl.text('subject', ''), policiesText(acl)])),
  }
}

function stateText(user: JsonFields): string {
  const type = user.text('userType', '') === 'Super' ? 'super user' : 'normal user'
  return user.text('userStatus', '') === 'disable' ? `a disabled ${type}` : `a ${type}`
}

/** The order of policies, actions and addresses has no meaning. */
function policiesText(acl: JsonFields): string {
  const entryText = (entry: JsonFields): string =>
    JSON.stringify([
      ...['resource', 'decision'].map((name) => entry.text(name, '')),
      ...['actions', 'sourceIps'].map((name) => entry.list(name, readText).toSorted()),
    ])
  const lines = acl.objects('policies', (policy) =>
    policy.objects('entries', entryText).map((text) => policy.text('policyType', '') + text),
  )
  return lines.flat().sort().join()
}

function differences(holders: readonly Holder[]): Problem[] {
  const users = new Set(holders.flatMap(({ states }) => [...states.keys()]))
  return [...users].sort().flatMap((user): Problem[] => {
    const found = stateDifference(holders, user) ?? policyDifference(holders, user)
    return found ? [{ severity: 'warning', kind: 'userDiffers', user, ...found }] : []
  })
}

type Difference = Pick<Problem, 'finding' | 'command'> | undefined

function stateDifference(holders: readonly Holder[], user: string): Difference {
  const groups = brokersBy(holders, ({ states }) => states.get(user) ?? 'missing')
  if (groups.length < 2) return undefined
  const places = groups.map(([state, names]) => `${state} on ${names}`)
  return {
    finding: `User ${user} is ${places.join(', and ')}. ${ADVICE}`,
    command: ternmq('acl', 'users', '--username', user),
  }
}

function policyDifference(holders: readonly Holder[], user: string): Difference {
  const subject = `User:${user}`
  const known = holders.filter(({ policies }) => policies)
  const [first, second] = brokersBy(known, ({ policies }) => policies?.get(subject) ?? '')
  if (!first || !second) return undefined
  return {
    finding: `User ${user} has other policies on ${first[1]} than on ${second[1]}. ${ADVICE}`,
    command: ternmq('acl', 'list', '--subject', subject),
  }
}

/** Each value, with the names of the brokers that have it. */
function brokersBy(holders: readonly Holder[], valueAt: (holder: Holder) => string): [string, string][] {
  return [...new Set(holders.map(valueAt))].map((value) => [
    value,
    namesOf(holders.filter((holder) => valueAt(holder) === value).map(({ broker }) => broker)),
  ])
}
