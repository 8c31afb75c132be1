seed: 3
breaks: [Truthful/command, Truthful/full, Calm/moves]
