import { luminance, toRgba, type MantineColorsTuple, type MantineThemeOverride } from '@mantine/core'
import { brand } from '../api/client'

/** Brand shows the tenant's logo and name. Put it into an element of the class "brand". */
export const Brand = () => (
  <>
    {brand.logo && <img src={brand.logo} alt="" referrerPolicy="no-referrer" />}
    <bdi>{brand.name}</bdi>
  </>
)

/** mix returns a colour that lies a share of the way to another. */
const mix = (from: string, to: string, share: number) => {
  const [a, b] = [toRgba(from), toRgba(to)]
  return `#${(['r', 'g', 'b'] as const)
    .map((c) =>
      Math.round(a[c] + (b[c] - a[c]) * share)
        .toString(16)
        .padStart(2, '0'),
    )
    .join('')}`
}

/** contrast is the ratio of WCAG 2.2. */
const contrast = (a: string, b: string) => (Math.max(luminance(a), luminance(b)) + 0.05) / (Math.min(luminance(a), luminance(b)) + 0.05)

/** coloursOn returns the variables for a page's background and text. Words in the accent are moved towards ink until they can be read. */
const coloursOn = (paper: string, ink: string) => {
  const { accent } = brand
  const [tint, hover] = [mix(paper, accent, 0.12), mix(paper, accent, 0.18)]
  let words = accent
  for (let share = 0; share < 1 && Math.min(contrast(words, hover), contrast(words, paper)) < 4.6; share += 0.05)
    words = mix(accent, ink, share)

  const hasBlackLabel = contrast(accent, '#000') > contrast(accent, '#fff')
  return {
    '--mantine-color-anchor': words,
    '--mantine-color-brand-text': words,
    '--mantine-color-brand-outline': words,
    '--mantine-color-brand-light': tint,
    '--mantine-color-brand-light-hover': hover,
    '--mantine-color-brand-light-color': words,
    '--mantine-color-brand-filled-hover': mix(accent, hasBlackLabel ? '#fff' : '#000', 0.15),
  }
}

/** brandTheme and brandColours replace the portal's own colour by the tenant's, if it has one. */
export const brandTheme: MantineThemeOverride = !brand.accent
  ? {}
  : {
      primaryColor: 'brand',
      colors: {
        brand: Array.from({ length: 10 }, (_, shade) => mix('#fff', brand.accent, (shade + 1) / 10)) as unknown as MantineColorsTuple,
      },
      luminanceThreshold: 0.179, // above it, black has more contrast than white
    }
export const brandColours = brand.accent ? { light: coloursOn('#fff', '#000'), dark: coloursOn('#242424', '#fff') } : undefined
