import type { ServedDashboard } from '../http/served-dashboard.ts'
import type { DashboardSource } from './dashboard-source.ts'

/** Returns a dashboard that loads its code on the first request. Undefined if `dashboardMode` turns it off. */
export function lazyDashboard(source: DashboardSource): ServedDashboard | undefined {
  if (source.config.dashboardMode === 'disabled') return undefined
  let opened: ServedDashboard | undefined
  let isClosed = false
  return {
    async respond(request, response) {
      const { openDashboard } = await import('./dashboard-code.ts')
      if (isClosed) return void response.destroy()
      opened ??= openDashboard(source)
      await opened.respond(request, response)
    },
    isBusy: (socket) => opened?.isBusy(socket) === true,
    close() {
      isClosed = true
      opened?.close()
    },
  }
}
