// A worker that has one stream of states for all tabs of this page. A browser opens only six connections to a host.

const tabs = new BroadcastChannel(location.href), retryAfter = 5000;

// latest has the last state as text, or says that the host does not respond. A new tab gets it with its age.
let latest, came;

function tell(news) {
  [latest, came] = [news, Date.now()];
  tabs.postMessage({ ...news, age: 0 });
}

function connect() {
  const source = new EventSource('events');
  source.onmessage = message => tell({ text: message.data });
  source.onerror = () => {
    tell({ lost: true });
    if (source.readyState === EventSource.CLOSED) setTimeout(connect, retryAfter);
  };
}

tabs.onmessage = ({ data }) => data.isNew && latest && tabs.postMessage({ ...latest, age: Date.now() - came });
connect();
