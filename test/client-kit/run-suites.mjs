import { choose, list } from '../interop/runner/choice.mjs'
import { execute } from '../interop/runner/execution.mjs'

/**
 * Runs the suites that the options choose.
 * @param peers `name` and `install` of each other broker. The option with that name makes it the target
 * @param problem what is wrong with an option of this command only
 * @param more what each suite gets besides the common options
 * @returns exit code
 */
export function runSuites({ name, given, suites, peers, problem, more }) {
  const peer = peers.find((each) => given[each.name] || given.target === each.name)
  const options = { ...given, ...(peer && { target: peer.name }) }
  const fitsTarget = ({ isTernmqOnly }) => options.target === 'ternmq' || !isTernmqOnly
  const misfit = suites.find((suite) => !fitsTarget(suite) && list(options.only).includes(suite.name))
  const otherProblem = misfit ? `The suite ${misfit.name} runs only against TernMQ.` : problem
  const targetKinds = ['ternmq', ...peers.map((each) => each.name)]
  const chosen = choose({ options, suites, targetKinds, runsByDefault: fitsTarget, otherProblem })
  if (!chosen) return 2
  const needs = new Set(chosen.flatMap((suite) => suite.needs ?? []))
  if (peer) needs.add(peer.install)
  const prepare = (logDir) => Promise.all([...needs].map((need) => need(logDir)))
  return execute({ name, options, chosen, prepare, more })
}
