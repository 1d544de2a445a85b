// A worker that has one stream of states for all tabs of this page. A browser opens only six connections to a host.

const tabs = new BroadcastChannel(location.href), retryAfter = 5000;

// latest has the last state as text and when it came, or says that the host does not respond.
let latest;
const tell = news => tabs.postMessage(latest = news);

function connect() {
  const source = new EventSource('events');
  source.onmessage = message => tell({ text: message.data, heard: Date.now() });
  source.onerror = () => {
    tell({ lost: true });
    if (source.readyState === EventSource.CLOSED) setTimeout(connect, retryAfter);
  };
}

tabs.onmessage = ({ data }) => data.isNew && latest && tell(latest);
connect();
