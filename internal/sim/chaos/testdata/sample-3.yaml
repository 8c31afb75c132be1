seed: 3
breaks: [Truthful/full, Calm/moves]
