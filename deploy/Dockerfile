# The program and nothing else: `make image` builds it from bin/image/.
FROM scratch
COPY ballast /bin/ballast
ENV PATH=/bin
USER 65532:65532
EXPOSE 8484
ENTRYPOINT ["/bin/ballast"]
CMD ["run"]
