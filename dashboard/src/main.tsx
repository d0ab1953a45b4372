import '@mantine/core/styles.css'
import './style.css'
import { MantineProvider } from '@mantine/core'
import { QueryClientProvider } from '@tanstack/react-query'
import { createRoot } from 'react-dom/client'
import { noteActivity } from './api/http.ts'
import { queries } from './api/queries.ts'
import { App } from './app.tsx'
import { theme, variablesOf } from './theme.ts'

for (const event of ['pointerdown', 'keydown', 'wheel'])
  addEventListener(event, noteActivity, { passive: true })

createRoot(document.getElementById('root') ?? document.body).render(
  <MantineProvider theme={theme} cssVariablesResolver={variablesOf} defaultColorScheme="auto">
    <QueryClientProvider client={queries}>
      <App />
    </QueryClientProvider>
  </MantineProvider>,
)
