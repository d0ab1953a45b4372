// The checks that the connectors share, and their execution.

/** Runs checks in order. Each needs the state that the last one left, so the first failure ends the run. */
export async function runChecks(suite, checks, report) {
  for (const [name, check] of Object.entries(checks)) {
    if (report.hasFailed) report.skip(`${suite} ${name}`, 'an earlier check has failed')
    else await report.check(`${suite} ${name}`, check)
  }
}

/**
 * Checks of a connector that promises each item at least once.
 * @param brokerMissed what the connector prints when it cannot reach the broker
 * @param afterOutage what an operator must do when the broker is back
 */
export function deliveryChecks({ broker, service, flow, brokerMissed, afterOutage = () => undefined }) {
  const outage = async (how) => {
    service.forgetOutput()
    await flow.produce()
    await broker.end(how)
    await flow.produce()
    await service.printed(brokerMissed)
    await broker.startAgain()
    await afterOutage()
    await flow.produce()
    return flow.expectAll()
  }
  return {
    async content() {
      for (let round = 0; round < 3; round++) await flow.produce()
      // on a busy machine a send can time out, and is then repeated
      return flow.expectAll({ mayRepeat: () => service.hasPrinted(brokerMissed) })
    },
    async 'broker-restarts-while-idle'() {
      await broker.end('stop')
      await broker.startAgain()
      await flow.produce()
      return flow.expectAll()
    },
    'broker-restarts': () => outage('stop'),
    'broker-killed': () => outage('kill'),
    async 'connector-killed'() {
      await flow.produce()
      await service.kill()
      await flow.produce()
      await service.start()
      return flow.expectAll()
    },
  }
}
