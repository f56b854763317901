# Build it where quorate-<version>.tgz is: docker build --tag quorate --file deploy/Dockerfile .
FROM node:26-slim
COPY quorate-*.tgz /tmp/
RUN npm install --global --no-audit --no-fund /tmp/quorate-*.tgz \
  && rm /tmp/quorate-*.tgz \
  && install --directory --owner=node --mode=0700 /data
USER node
ENV QUORATE_DATA=/data
# quorate would set this too late if NODE_OPTIONS loads a module first.
ENV UV_THREADPOOL_SIZE=16
VOLUME /data
EXPOSE 7401
ENTRYPOINT ["quorate"]
CMD ["serve"]
