import { type CSSVariablesResolver, createTheme, type MantineThemeOverride } from '@mantine/core'

export const theme: MantineThemeOverride = createTheme({
  primaryColor: 'indigo',
  primaryShade: 8,
  defaultRadius: 'md',
  respectReducedMotion: true,
  headings: {
    fontWeight: '650',
    sizes: { h1: { fontSize: '1.5rem' }, h2: { fontSize: '1.05rem' }, h3: { fontSize: '0.95rem' } },
  },
})

/** Mantine's own values of these have less contrast than WCAG requires. */
export const variablesOf: CSSVariablesResolver = ({ colors }) => ({
  variables: {},
  light: {
    '--mantine-color-dimmed': '#5a636c',
    '--mantine-color-placeholder': '#6b747d',
    '--mantine-color-error': colors.red[9],
    '--mantine-color-red-filled': colors.red[9],
  },
  dark: {
    '--mantine-color-text': '#dcdde0',
    '--mantine-color-dimmed': '#a9acb2',
    '--mantine-color-placeholder': '#999ca3',
    '--mantine-color-anchor': colors.indigo[3],
    '--mantine-color-error': colors.red[4],
    '--mantine-color-red-filled': colors.red[9],
  },
})
