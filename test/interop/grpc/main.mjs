// Runs checks with one driver, and reports to the runner (runner/program.mjs).
//
//     node main.mjs '{"command": [...], "features": [...]}' CHECK...
import { runCheck } from '../node/checks.mjs'
import { fullChecks, openChecks, signedChecks } from './checks.mjs'
import { Context } from './context.mjs'
import { Driver } from './driver.mjs'

const [client, ...names] = process.argv.slice(2)
const { command, features } = JSON.parse(client)
const checks = { ...openChecks, ...signedChecks, ...fullChecks }
const driver = new Driver(command)
const run = (name) =>
  runCheck(name, () => checks[name].run(new Context(driver, name + process.env.GRPC_SUFFIX), features))

process.stdout.write(`@plan ${names.join(' ')}\n`)
await Promise.all(names.filter((name) => !checks[name].isLast).map(run))
for (const name of names.filter((each) => checks[each].isLast)) await run(name)
// the driver ends with its input
process.stdout.write('', () => process.exit(0))
